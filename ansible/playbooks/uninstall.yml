---
# A site that keeps nova-evac must keep its alerts too.
- name: Make sure that nova-evac can be removed
  hosts: hacluster:hacluster-remote
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site]
  tasks:
    - name: Check the site
      ansible.builtin.import_role: {name: nova_evac.ha.uninstall, tasks_from: ask}

# Before the supervisors stop, which would raise a critical alert.
- name: Remove its monitoring
  hosts: hacluster:monitoring
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site]
  tasks:
    - name: Remove the files
      ansible.builtin.import_role: {name: nova_evac.ha.monitoring, tasks_from: remove}

- name: Remove nova-evac
  hosts: hacluster:hacluster-remote
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site, nova_evac.ha.uninstall]

- name: Report
  ansible.builtin.import_playbook: common/report.yml
