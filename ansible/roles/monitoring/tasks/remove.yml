---
- name: Remove the scrape job, the alert rules and the dashboard
  ansible.builtin.file: {path: "{{ item }}", state: absent}
  loop: ["{{ nova_evac_scrape_file }}", "{{ nova_evac_rules_file }}", "{{ nova_evac_dashboard_file }}"]
  when: nova_evac_has_monitoring_files
  delegate_to: "{{ 'localhost' if nova_evac_under_kolla else inventory_hostname }}"
  become: "{{ not nova_evac_under_kolla }}"
  register: nova_evac_unmonitored

- name: Have Prometheus drop them
  when: nova_evac_unmonitored is changed and not ansible_check_mode
  block:
    # The module systemd would start a Prometheus that is stopped.
    - name: Reload Prometheus, if it runs  # noqa: command-instead-of-module
      ansible.builtin.shell: systemctl reload prometheus || { pgrep --exact prometheus; test $? = 1; }
      when: not nova_evac_under_kolla
      register: nova_evac_reloaded
      changed_when: true
      ignore_errors: true

    - name: Have kolla-ansible reconfigure Prometheus
      nova_evac.ha.kolla:
        step: prometheus
        command: "{{ nova_evac_kolla_command }}"
        config: "{{ nova_evac_kolla_directory }}"
      when: nova_evac_under_kolla
      register: nova_evac_reconfigured
      ignore_errors: true

    # A second run finds no files, and continues. So it is here that the operator gets the time to reload.
    - name: Stop while Prometheus has the rules
      ansible.builtin.assert:
        that: nova_evac_reloaded is not failed and nova_evac_reconfigured is not failed
        fail_msg: >-
          nova-evac is still installed. Its scrape job and its alert rules are deleted, but Prometheus could not be
          reloaded, and would raise a critical alert. Reload it, then repeat this playbook.
        quiet: true

- name: Remove the hourly check, which the package would have removed
  ansible.builtin.file: {path: "{{ item }}", state: absent}
  loop:
    - /etc/systemd/system/timers.target.wants/nova-evac-check.timer
    - /etc/systemd/system/nova-evac-check.timer
    - /etc/systemd/system/nova-evac-check.service
    - /var/lib/prometheus/node-exporter/nova-evac.prom
  when: nova_evac_is_controller and nova_evac_under_kolla
