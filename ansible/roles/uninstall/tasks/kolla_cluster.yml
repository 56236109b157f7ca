---
- name: Read what is left
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

# Kolla's role may run again once the settings are gone. It needs fencing to be off, and its image has no fence agent.
- name: Leave the cluster as Kolla has it
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
  block:
    - name: Disable fencing
      ansible.builtin.command:
        argv: >-
          {{ nova_evac_prefix + ['crm_attribute', '--name', nova_evac_cluster.fencing_option, '--update', 'false'] }}
      when: nova_evac_cluster.fencing
      changed_when: true

    - name: Delete the collection's fence devices
      ansible.builtin.command:
        argv: "{{ nova_evac_prefix + item }}"
      loop: "{{ nova_evac_cluster.remove_devices }}"
      changed_when: true

- name: Remove Kolla's settings
  ansible.builtin.file: {path: "{{ nova_evac_kolla_directory }}/globals.d/nova-evac.yml", state: absent}
  delegate_to: localhost
  become: false
  run_once: true
