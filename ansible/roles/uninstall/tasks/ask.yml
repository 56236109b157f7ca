---
# Changes nothing.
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

- name: Ask nova-evac whether it may go
  nova_evac.ha.removal: {flags: [--remove]}
  check_mode: true
  changed_when: false
  when: nova_evac_cluster.has_nova_evac
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
