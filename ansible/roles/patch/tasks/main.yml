---
# This also refuses a host that is in someone's maintenance, and a second reboot while an earlier host is not back.
- name: Require protection
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: protected}

- name: Require the other controllers to be well
  ansible.builtin.include_tasks: controllers.yml
  when: nova_evac_is_controller

- name: Run your checks for every host, before the maintenance
  ansible.builtin.include_tasks: "{{ nova_evac_patch_host_checks | nova_evac.ha.local_path }}"
  when: nova_evac_patch_host_checks is defined

- name: Reboot a compute host
  ansible.builtin.include_tasks: maintenance.yml
  when: nova_evac_is_compute

# It leaves the cluster cleanly, and has no guests.
- name: Reboot a controller that is no compute host
  ansible.builtin.include_tasks: reboot.yml
  when: not nova_evac_is_compute

- name: Wait until the host and its guests are back
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: protected}

- name: Wait until the controller's services are back
  ansible.builtin.include_tasks: controllers.yml
  when: nova_evac_is_controller

- name: Run your checks for every host, after the maintenance
  ansible.builtin.include_tasks: "{{ nova_evac_patch_host_checks | nova_evac.ha.local_path }}"
  when: nova_evac_patch_host_checks is defined

# A failure of any task above ends the playbook first. Without --end, this leaves an operator's new maintenance alone.
- name: Migrate the instances back
  nova_evac.ha.nova:
    move_back: "{{ nova_evac_machine.node }}"
    copy_local_disks: "{{ nova_evac_patch_copy_local_disks }}"
    timeout: "{{ nova_evac_patch_timeout | default(omit) }}"
  register: nova_evac_moved_back
  when: nova_evac_moves_back | bool
  delegate_to: "{{ nova_evac_leader }}"

- name: Note the host's result
  ansible.builtin.set_fact:
    nova_evac_result:
      - >-
        {{ inventory_hostname }} is rebooted. Instances moved away: {{ nova_evac_moved_away.moved | default(0) }},
        and back: {{ nova_evac_moved_back.moved | default(0) }}.
      - "{{ nova_evac_moved_back.left | default([]) }}"
  when: not ansible_check_mode
