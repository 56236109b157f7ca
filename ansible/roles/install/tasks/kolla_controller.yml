---
- name: Write the controller's files
  ansible.builtin.import_tasks: kolla_files.yml
  vars: {nova_evac_host_files: "{{ nova_evac_kolla_files.controller }}"}

- name: Let the manual's commands run in Pacemaker's container
  ansible.builtin.shell:
    cmd: >-
      for tool in attrd_updater cibadmin crm crm_attribute crm_mon crm_resource pcs stonith_admin crm_node;
      do [ -e /usr/sbin/$tool ] || ln -sf /usr/sbin/nova-evac /usr/sbin/$tool || exit; done
    creates: /usr/sbin/crm_node

- name: Look for the conductor's nova.conf
  ansible.builtin.stat: {path: /etc/kolla/nova-conductor/nova.conf, get_checksum: false}
  register: nova_evac_conductor
