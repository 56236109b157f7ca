---
- name: Remove a node from the cluster
  hosts: hacluster:hacluster-remote
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site, nova_evac.ha.remove]

- name: Report
  ansible.builtin.import_playbook: common/report.yml
