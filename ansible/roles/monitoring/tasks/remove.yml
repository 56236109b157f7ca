---
- name: Remove the scrape job, the alert rules and the dashboard
  ansible.builtin.file: {path: "{{ item }}", state: absent}
  loop: ["{{ nova_evac_scrape_file }}", "{{ nova_evac_rules_file }}", "{{ nova_evac_dashboard_file }}"]
  when: nova_evac_has_monitoring_files
  delegate_to: "{{ 'localhost' if nova_evac_under_kolla else inventory_hostname }}"
  become: "{{ not nova_evac_under_kolla }}"

- name: Remove the hourly check, which the package would have removed
  ansible.builtin.file: {path: "{{ item }}", state: absent}
  loop:
    - /etc/systemd/system/timers.target.wants/nova-evac-check.timer
    - /etc/systemd/system/nova-evac-check.timer
    - /etc/systemd/system/nova-evac-check.service
    - /var/lib/prometheus/node-exporter/nova-evac.prom
  when: nova_evac_is_controller and nova_evac_under_kolla
