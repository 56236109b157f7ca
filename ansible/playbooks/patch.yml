---
- name: Find the compute hosts
  hosts: &computes >-
    {{ (groups['hacluster-remote'] | default([])
        + groups.hacluster | default([]) | select('in', groups.compute | default([])) | list) | unique | list }}
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site]
  tasks:
    - name: Look at all hosts before the first is touched
      ansible.builtin.import_role: {name: nova_evac.ha.patch, tasks_from: survey}

- name: Reboot the compute hosts, one at a time
  hosts: *computes
  gather_facts: false
  become: true
  any_errors_fatal: true
  serial: 1
  vars:
    nova_evac_busy_host: "{{ inventory_hostname }}"
  roles: [nova_evac.ha.site, nova_evac.ha.patch]

- name: Report
  ansible.builtin.import_playbook: common/report.yml
