---
- name: Run your tasks
  ansible.builtin.include_tasks: "{{ nova_evac_patch_tasks | nova_evac.ha.local_path }}"
  when: nova_evac_patch_tasks is defined

- name: Reboot
  ansible.builtin.reboot:
    reboot_timeout: "{{ nova_evac_reboot_limit }}"
    # Unlike the kernel's boot ID, this also changes at the reboot of a machine that is a container.
    boot_time_command: systemctl show --property UserspaceTimestamp

- name: Wait for pacemaker_remote
  ansible.builtin.wait_for:
    port: 3121
    timeout: "{{ nova_evac_timeout }}"
    msg: "{{ nova_evac_timeout }} seconds after the boot, pacemaker_remote still does not listen on TCP port 3121."
  when: not ansible_check_mode and not nova_evac_is_controller

- name: Wait for Pacemaker
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: online}
  vars: {nova_evac_wanted: ["{{ nova_evac_machine.node }}"]}
  when: nova_evac_is_controller
