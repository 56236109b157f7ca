---
- name: Require a choice between migrating and stopping the guests
  ansible.builtin.fail:
    msg: >-
      Nothing was changed. Set nova_evac_patch_migrate: with true, the guests are live-migrated before their host
      reboots, and with false, they are down during the reboot.
  when: nova_evac_is_compute and nova_evac_patch_migrate | default('') | string | lower not in nova_evac_booleans

- name: Keep Ansible from rebooting its own machine
  ansible.builtin.import_tasks: own_machine.yml

- name: Look for Ceph's OSDs
  ansible.builtin.command:
    argv: [sh, -c, "{{ nova_evac_find_osds }}"]
  register: nova_evac_osds
  changed_when: false
  check_mode: false

- name: Require checks for a host with OSDs
  ansible.builtin.fail:
    msg: >-
      Nothing was changed. {{ inventory_hostname }} has Ceph's OSDs, and the next host could reboot before Ceph has
      recovered. Set nova_evac_patch_host_checks to a file of tasks that wait for Ceph.
  when: nova_evac_osds.stdout != '' and nova_evac_patch_host_checks is not defined

- name: Note whether any of your checks run for the host
  ansible.builtin.set_fact:
    nova_evac_is_checked: >-
      {{ nova_evac_patch_host_checks is defined or nova_evac_is_controller and nova_evac_patch_checks is defined }}

- name: Name the hosts without checks
  ansible.builtin.debug:
    msg: >-
      WARNING: none of your checks will run for {{ nova_evac_unchecked | join(', ') }}. If these hosts serve storage,
      the next one may reboot before it has recovered. To wait for it, set nova_evac_patch_host_checks.
  vars:
    nova_evac_unchecked: >-
      {{ ansible_play_hosts | map('extract', hostvars) | rejectattr('nova_evac_is_checked')
         | map(attribute='inventory_hostname') | list }}
  when: nova_evac_unchecked | length > 0
  run_once: true

# The wait for protection, which comes before each host, reports a failure.
- name: List the hosts that are not fine
  ansible.builtin.command: /usr/sbin/nova-evac status --output json
  register: nova_evac_status
  failed_when: false
  changed_when: false
  check_mode: false
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Note those that the wait for protection ignores
  ansible.builtin.set_fact:
    nova_evac_warnings: "{{ nova_evac_status.stdout | default('[]', true) | from_json | nova_evac.ha.status_warnings }}"
  run_once: true

- name: Name the instances that probably cannot migrate
  nova_evac.ha.nova:
    drain: "{{ nova_evac_machine.node }}"
    allow_down: "{{ nova_evac_patch_allow_down }}"
    copy_local_disks: "{{ nova_evac_patch_copy_local_disks }}"
  check_mode: true
  changed_when: false
  throttle: 2  # each forecast reads the whole cloud
  when: nova_evac_is_compute and nova_evac_patch_migrate | bool
  delegate_to: "{{ nova_evac_leader }}"

# That is the last step for a host whose drain has failed. It needs a login, and this release's nova-evac.
- name: Require that a drained host could be enabled again
  nova_evac.ha.nova:
    login: "{{ nova_evac_login }}"
    enable: "{{ nova_evac_machine.node }}"
  check_mode: true
  changed_when: false
  throttle: 2
  when: nova_evac_is_compute and nova_evac_patch_migrate | bool
  delegate_to: "{{ nova_evac_leader }}"
