---
- name: Forbid the instance monitor to remove leftover guests
  when: nova_evac_keep_leftover_guests | bool
  block:
    - name: Create the directory of its drop-ins
      ansible.builtin.file: {path: "{{ nova_evac_keep_guests_file | dirname }}", state: directory, mode: "0755"}
    - name: Write the drop-in
      ansible.builtin.copy:
        dest: "{{ nova_evac_keep_guests_file }}"
        content: |
          # The playbook install writes or deletes this file, by nova_evac_keep_leftover_guests.
          [Service]
          Environment=NOVA_EVAC_KEEP_LEFTOVER_GUESTS=true
        mode: "0644"

- name: Allow the instance monitor to remove leftover guests
  ansible.builtin.file: {path: "{{ nova_evac_keep_guests_file }}", state: absent}
  when: not nova_evac_keep_leftover_guests | bool

- name: Have systemd read its drop-ins
  ansible.builtin.systemd: {daemon_reload: true}

# An interrupted run may have changed the drop-in, and not restarted the monitor.
- name: Look whether it runs with that setting
  ansible.builtin.shell: |
    unit=nova-evac-instance-monitor.service setting='NOVA_EVAC_KEEP_LEFTOVER_GUESTS=[[:alnum:]]*'
    configured=$(systemctl show --property=Environment --value $unit)
    running=$(grep -ao "$setting" "/proc/$(systemctl show --property=MainPID --value $unit)/environ")
    test "$running" = "$(grep -o "$setting" <<<"$configured")"
  args: {executable: /bin/bash}
  register: nova_evac_monitor_setting
  failed_when: false
  changed_when: false
  check_mode: false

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
      {{ nova_evac_monitor_setting.rc != 0
         or (nova_evac_under_kolla
             and (nova_evac_monitor_program.rc != 0 or nova_evac_written is changed
                  or nova_evac_kolla_run is defined)) }}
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
