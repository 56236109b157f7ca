---
# The cluster's parameter decides, whoever has set it. So a host that is added later is like the others.
- name: Read the parameter instance_monitor
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

- name: Turn the instance monitor off
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: no_instance_monitor}
  when: nova_evac_is_compute and not nova_evac_cluster.instance_monitor

- name: Turn the instance monitor on
  when: nova_evac_is_compute and nova_evac_cluster.instance_monitor
  block:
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

    # It reads the key only when it starts, and Kolla's role may have replaced that.
    - name: Start and enable the instance monitor
      ansible.builtin.systemd:
        name: nova-evac-instance-monitor.service
        state: "{{ 'restarted' if nova_evac_monitor_program.rc | default(0) != 0 or nova_evac_kolla_run is defined else 'started' }}"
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
