---
- name: Find the compute hosts
  hosts: hacluster-remote
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site]

- name: Reboot the compute hosts, one at a time
  hosts: hacluster-remote
  gather_facts: false
  become: true
  any_errors_fatal: true
  serial: 1
  roles: [nova_evac.ha.site, nova_evac.ha.patch]
