---
- name: Keep Ansible from rebooting its own machine
  ansible.builtin.import_tasks: own_machine.yml

- name: Note whether any of your checks run for the host
  ansible.builtin.set_fact:
    nova_evac_is_checked: >-
      {{ nova_evac_patch_host_checks is defined or nova_evac_is_controller and nova_evac_patch_checks is defined }}

- name: Name the hosts without checks
  ansible.builtin.debug:
    msg: >-
      WARNING: none of your checks will run for {{ nova_evac_unchecked | join(', ') }}. If these hosts serve storage,
      such as Ceph's OSDs, the next one may reboot before it has recovered. To wait for it, set nova_evac_patch_host_checks.
  vars:
    nova_evac_unchecked: >-
      {{ ansible_play_hosts | map('extract', hostvars) | rejectattr('nova_evac_is_checked')
         | map(attribute='inventory_hostname') | list }}
  when: nova_evac_unchecked | length > 0
  run_once: true

- name: Name the instances that probably cannot migrate
  nova_evac.ha.nova:
    login: "{{ nova_evac_login }}"
    drain: "{{ nova_evac_machine.node }}"
    allow_down: "{{ nova_evac_patch_allow_down }}"
  check_mode: true
  changed_when: false
  throttle: 2  # each forecast reads the whole cloud
  when: nova_evac_patch_migrate | bool and nova_evac_is_compute
  delegate_to: "{{ nova_evac_leader }}"
