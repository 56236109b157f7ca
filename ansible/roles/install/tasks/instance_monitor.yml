---
# The packages restart it themselves.
- name: Look whether it runs the current program
  ansible.builtin.shell: >-
    test "/proc/$(systemctl show --property=MainPID --value nova-evac-instance-monitor.service)/exe"
    -ef /opt/nova-evac/nova-evac
  register: nova_evac_monitor_program
  failed_when: false
  changed_when: false
  check_mode: false
  when: nova_evac_under_kolla

# Kolla's role may have replaced the key.
- name: Start and enable the instance monitor
  vars:
    nova_evac_is_stale: >-
      {{ nova_evac_under_kolla
         and (nova_evac_monitor_program.rc != 0 or nova_evac_written is changed or nova_evac_kolla_run is defined) }}
  ansible.builtin.systemd:
    name: nova-evac-instance-monitor.service
    state: "{{ 'restarted' if nova_evac_is_stale else 'started' }}"
    enabled: true
  ignore_errors: "{{ ansible_check_mode }}"

# At any address: a drop-in may have chosen one.
- name: Wait until nova-evac-instance-monitor.service listens
  ansible.builtin.command: ss --no-header --listening --tcp 'sport = :3122'
  register: nova_evac_listener
  until: nova_evac_listener.stdout != ''
  retries: 30
  delay: 2
  changed_when: false
  ignore_errors: true
  when: not ansible_check_mode

- name: Require the instance monitor to listen
  ansible.builtin.fail:
    msg: "After a minute, nothing listens on TCP port 3122. To see why: journalctl --unit nova-evac-instance-monitor"
  when: nova_evac_listener is failed
