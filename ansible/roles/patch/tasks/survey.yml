---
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

- name: Require that the instances can be migrated safely
  nova_evac.ha.nova:
    login: "{{ nova_evac_login }}"
    refuse_paused: "{{ nova_evac_machine.node }}"
  when: nova_evac_patch_migrate | bool
  delegate_to: "{{ nova_evac_leader }}"
