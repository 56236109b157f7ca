---
# Each playbook ends with this. It is a play, because a dry run may end theirs early.
- name: Report
  hosts: hacluster:hacluster-remote
  gather_facts: false
  tasks:
    - name: Show the summary
      ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: report}
