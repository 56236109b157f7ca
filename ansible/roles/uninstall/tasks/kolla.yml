---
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

- name: Disable the instance monitor
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: no_instance_monitor}

- name: Stop the units
  ansible.builtin.command: systemctl stop nova-evac-*  # noqa: command-instead-of-module
  changed_when: false

- name: Remove the links to Pacemaker's tools
  ansible.builtin.command: find /usr/sbin -lname /usr/sbin/nova-evac -print -delete
  register: nova_evac_links
  changed_when: nova_evac_links.stdout != ''
  when: nova_evac_is_controller

# Podman could not start Pacemaker's container again without the directories /opt/nova-evac and /etc/nova-evac.
- name: Remove the files
  ansible.builtin.file: {path: "{{ item }}", state: absent}
  loop: >-
    {{ nova_evac_kolla_files.values() | map('list') | flatten | unique | reverse | list
       + ['/opt/nova-evac/nova-evac', '/opt/nova-evac/tools', '/opt/nova-evac/image', '/etc/nova-evac/ipmi-password',
          '/etc/nova-evac/fencing'] }}

- name: Have systemd forget them
  ansible.builtin.systemd: {daemon_reload: true}
