---
- name: Check the groups
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: whole_site}

- name: Require all controllers
  ansible.builtin.assert:
    that: nova_evac_controllers == groups.hacluster
    fail_msg: This playbook needs every host of the group hacluster.
    quiet: true
  run_once: true

- name: Read the cluster
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

- name: Remove nova-evac from the cluster
  when: nova_evac_cluster.resources | length > 0
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
  block:
    - name: List the hosts that nova-evac is busy with
      ansible.builtin.command: /usr/sbin/nova-evac status --output json
      register: nova_evac_status
      changed_when: false
      check_mode: false

    # Nothing would power such a host on, unpark it, or enable it in Nova.
    - name: Require every host to be online, and to have no record
      ansible.builtin.assert:
        that: nova_evac_busy | length == 0
        fail_msg: "Nothing was changed, because of {{ nova_evac_busy | join(', ') }}. To see why: nova-evac status"
        quiet: true
      vars:
        nova_evac_busy: >-
          {{ nova_evac_status.stdout | from_json | rejectattr('phase', 'in', ['unprotected', 'verifying'])
             | map(attribute='host') | list | union(nova_evac_cluster.nodes | difference(nova_evac_cluster.online)) }}

    - name: Take nova-evac out of the fencing
      ansible.builtin.command:
        argv: "{{ nova_evac_prefix + item }}"
      loop: "{{ nova_evac_cluster.unhook }}"
      changed_when: true

    - name: Stop its resources
      ansible.builtin.command:
        argv: >-
          {{ nova_evac_prefix + ['crm_resource', '--resource', item, '--meta', '--set-parameter', 'target-role',
                                 '--parameter-value', 'Stopped'] }}
      loop: "{{ nova_evac_cluster.resources }}"
      changed_when: true

    - name: Wait until they have stopped
      ansible.builtin.command:
        argv: "{{ nova_evac_prefix + ['crm_resource', '--wait', '--timeout', nova_evac_timeout ~ 's'] }}"
      changed_when: false

- name: Read what is left
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

- name: Delete nova-evac's resources
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + item }}"
  loop: "{{ nova_evac_cluster.remove }}"
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Remove nova-evac from the machines
  ansible.builtin.include_tasks: "{{ 'kolla.yml' if nova_evac_under_kolla else 'debian.yml' }}"

# After the gates, which could not open without them. enable-acl stays as it is.
- name: Delete nova-evac's ACLs
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + item }}"
  loop: "{{ nova_evac_cluster.remove_acls }}"
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

# After the instance monitor has stopped, which would note them again.
- name: Remove the mounts for which the gate has waited
  ansible.builtin.file: {path: /etc/nova-evac/gate-mounts, state: absent}
  when: nova_evac_is_compute

- name: Remove the instance monitor's drop-in
  ansible.builtin.file: {path: "{{ nova_evac_keep_guests_file }}", state: absent}
  when: nova_evac_is_compute

# The fence devices still need the BMCs' password.
- name: Remove the secrets
  ansible.builtin.file: {path: "/etc/nova-evac/{{ item }}", state: absent}
  loop: [password, transport.conf]
  when: nova_evac_is_controller
