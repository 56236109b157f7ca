---
# A host without the compute package has no such unit.
- name: Look for the instance monitor's unit
  ansible.builtin.command:  # noqa: command-instead-of-module
    cmd: systemctl show --property=LoadState --value nova-evac-instance-monitor.service
  register: nova_evac_monitor_unit
  changed_when: false
  check_mode: false

- name: Stop and disable the instance monitor
  ansible.builtin.systemd: {name: nova-evac-instance-monitor.service, state: stopped, enabled: false}
  when: nova_evac_monitor_unit.stdout == 'loaded'
