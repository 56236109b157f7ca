---
# A pattern of hosts does not see the inventory's variables.
- name: Find the controllers to patch
  hosts: hacluster
  gather_facts: false
  tasks:
    - name: Select the controller
      ansible.builtin.group_by: {key: nova_evac_patched_controllers}
      when: nova_evac_patch_controllers | default(false) | bool
      changed_when: false

- name: Find the hosts
  hosts: &patched >-
    {{ (groups.nova_evac_patched_controllers | default([]) + groups['hacluster-remote'] | default([])
        + groups.hacluster | default([]) | select('in', groups.compute | default([])) | list) | unique | list }}
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site]
  tasks:
    - name: Look at all hosts before the first is touched
      ansible.builtin.import_role: {name: nova_evac.ha.patch, tasks_from: survey}

- name: Reboot the hosts, one at a time
  hosts: *patched
  gather_facts: false
  become: true
  any_errors_fatal: true
  serial: 1
  vars:
    nova_evac_busy_host: "{{ inventory_hostname }}"
  roles: [nova_evac.ha.site, nova_evac.ha.patch]

- name: Report
  ansible.builtin.import_playbook: common/report.yml
