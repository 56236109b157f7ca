---
- name: Set up the monitoring of nova-evac
  hosts: hacluster:monitoring
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site, nova_evac.ha.monitoring]

- name: Report
  ansible.builtin.import_playbook: common/report.yml
