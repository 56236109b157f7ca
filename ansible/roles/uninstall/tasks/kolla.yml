---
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
