---
# Each step looks at what is there, and not at what this run has changed. So a second run completes an interrupted one.
- name: Check the groups
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: whole_site}

- name: Check the variables
  ansible.builtin.assert:
    that: "item.holds | bool"
    fail_msg: "{{ item.otherwise }}"
    quiet: true
  loop:
    - holds: "{{ nova_evac_under_kolla or nova_evac_dist is defined and not nova_evac_reconfigure }}"
      otherwise: Without nova_evac_engine, set nova_evac_dist, and use the playbook install.
    - holds: "{{ not nova_evac_under_kolla or nova_evac_program is defined and nova_evac_kolla_image is defined }}"
      otherwise: Under Kolla, set nova_evac_program and nova_evac_kolla_image.
    - holds: "{{ not nova_evac_under_kolla or nova_evac_second_addresses | length == 0 }}"
      otherwise: Kolla writes its own corosync.conf, so nova_evac_second_address would have no effect.
    - holds: >-
        {{ nova_evac_second_addresses | length == 0 or nova_evac_controllers | length
           == nova_evac_second_addresses | difference(nova_evac_machines | map(attribute='address') | list) | length }}
      otherwise: Give every controller a nova_evac_second_address that is not used otherwise, or give none.
  loop_control: {label: "{{ item.holds }}"}
  run_once: true

- name: Check Kolla's switches
  ansible.builtin.include_tasks: kolla_switches.yml
  when: nova_evac_under_kolla

- name: Try the secrets and the fence devices
  ansible.builtin.import_tasks: trial.yml

- name: Write the secrets
  ansible.builtin.include_tasks: secrets.yml
  when: nova_evac_is_controller

- name: Install the cluster and the program
  ansible.builtin.include_tasks: "{{ 'kolla.yml' if nova_evac_under_kolla else 'debian.yml' }}"

- name: Configure the cluster
  ansible.builtin.include_tasks: cluster.yml

- name: Install the gate and parking
  ansible.builtin.include_tasks: "{{ 'kolla_compute.yml' if nova_evac_under_kolla else 'packages.yml' }}"
  vars: {nova_evac_package: nova-evac-compute}
  when: nova_evac_is_compute

# The unit's timer would come too late for the check.
- name: Announce the gate
  ansible.builtin.command: systemctl start nova-evac-announce-gate.service  # noqa: command-instead-of-module
  changed_when: false
  when: nova_evac_is_compute

- name: Have the instance monitors follow their parameter
  ansible.builtin.import_tasks: instance_monitor.yml

- name: Look at the NFS mounts
  ansible.builtin.include_tasks: nfs.yml
  when: nova_evac_is_compute

- name: Note what needs attention
  ansible.builtin.set_fact:
    nova_evac_warnings: >-
      {{ nova_evac_warnings | default([]) + nova_evac_trial.notes
         + (nova_evac_setup.stdout | from_json).notes | select('search', 'not spared') | list
         + ([] if nova_evac_controllers == groups.hacluster else
         ['WARNING: run this playbook again when these are back, which may have old secrets: '
          ~ groups.hacluster | difference(nova_evac_controllers) | join(', ')]) }}
  run_once: true

- name: Run nova-evac check
  ansible.builtin.command: /usr/sbin/nova-evac check --output json
  register: nova_evac_check
  failed_when: nova_evac_check.rc not in [0, 1, 6] or nova_evac_check.stdout == ''
  changed_when: false
  check_mode: false
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

# The playbook makes no level with a remote node's watchdog.
# A site that has one needs this upgrade, which makes it harmless.
- name: Show its warnings, and fail if something is broken
  ansible.builtin.debug:
    msg: "{{ (nova_evac_check.stdout | from_json).findings | selectattr('severity', 'in', ['warning', 'broken']) }}"
  failed_when: >-
    not ansible_check_mode and (nova_evac_check.stdout | from_json).findings
    | selectattr('severity', 'eq', 'broken') | rejectattr('check', 'eq', 'watchdog') | list | length > 0
  run_once: true
