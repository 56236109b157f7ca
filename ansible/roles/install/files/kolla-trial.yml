---
# kolla-ansible runs this in place of its own playbook. An inventory without the group hacluster is an error.
- name: Try kolla-ansible
  hosts: "{{ groups.hacluster + groups['hacluster-remote'] | default([]) }}"
  gather_facts: false
  become: true
  tags: [nova-evac-trial]
  tasks:
    - name: Log in
      ansible.builtin.ping:
