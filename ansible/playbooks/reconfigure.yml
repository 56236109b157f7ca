---
- name: Run kolla-ansible's role hacluster, and install nova-evac again
  hosts: hacluster:hacluster-remote
  gather_facts: false
  become: true
  any_errors_fatal: true
  vars:
    nova_evac_reconfigure: true
  roles: [nova_evac.ha.site, nova_evac.ha.install]

- name: Report
  ansible.builtin.import_playbook: common/report.yml
