---
# globals.d/nova-evac.yml exists in one checkout only. A run of kolla-ansible from another one must not start the role
# hacluster either, or Masakari's host monitor.
- name: Note the switches that the inventory has on
  ansible.builtin.set_fact:
    nova_evac_switches: >-
      {{ ['enable_hacluster'] * (enable_hacluster | default(false) | bool)
         + ['enable_masakari'] * (enable_masakari | default(false) | bool)
         + ['enable_masakari_hostmonitor'] * (enable_masakari_hostmonitor | default(false) | bool) }}

- name: Look at Kolla's settings
  delegate_to: localhost
  become: false
  run_once: true
  block:
    - name: Require Kolla's configuration
      ansible.builtin.stat: {path: "{{ nova_evac_kolla_config }}/globals.yml"}
      register: nova_evac_globals
      failed_when: not nova_evac_globals.stat.exists
    # Ansible refuses a file without any variable.
    - name: List the site's own files
      ansible.builtin.find: {paths: "{{ item.directory }}", patterns: "{{ item.name }}", excludes: nova-evac.yml, contains: '^["\w]'}
      loop:
        - {directory: "{{ nova_evac_kolla_config }}", name: globals.yml}
        - {directory: "{{ nova_evac_kolla_config }}/globals.d", name: "*"}
      register: nova_evac_site_files
    # As Kolla would: its defaults, then the inventory, then these files. A value in them may refer to any other.
    - name: Have Ansible evaluate the switches
      ansible.builtin.command:
        argv: >-
          {{ [ansible_playbook_python, '-m', 'ansible', 'adhoc', 'localhost', '--inventory=localhost,', '-m', 'assert',
              '-a', 'that="not (enable_hacluster | bool or enable_masakari_hostmonitor | bool)"',
              '-e@' ~ role_path ~ '/files/kolla-defaults.yml'] + nova_evac_on_in_inventory
             + nova_evac_files | map('regex_replace', '^', '-e@') | list }}
      vars:
        nova_evac_files: >-
          {{ nova_evac_site_files.results[0].files | map(attribute='path') | list
             + nova_evac_site_files.results[1].files | map(attribute='path') | sort }}
        nova_evac_on_in_inventory: >-
          {{ ['-e'] | product(ansible_play_hosts | map('extract', hostvars, 'nova_evac_switches') | flatten | unique, ['=true'])
             | map('join') | list }}
      register: nova_evac_switched
      failed_when: false
      changed_when: false
      check_mode: false
    # kolla-ansible reads these files in alphabetical order.
    - name: Refuse a file of globals.d that could override nova-evac.yml
      ansible.builtin.find:
        paths: "{{ nova_evac_kolla_config }}/globals.d"
        contains: "^({{ '' if nova_evac_switched.rc == 0 else 'enable_hacluster|' }}hacluster_pacemaker_(image|tag|image_full|extra_volumes)) *:"
        excludes: nova-evac.yml
      register: nova_evac_rivals
      failed_when: nova_evac_rivals.matched > 0

- name: Look for an earlier installation
  ansible.builtin.stat: {path: /opt/nova-evac/nova-evac, get_checksum: false}
  register: nova_evac_earlier
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Require the site's own files to have both switches off
  when: nova_evac_switched.rc != 0
  run_once: true
  vars:
    nova_evac_advice: >-
      Without globals.d/nova-evac.yml, kolla-ansible may run the role hacluster, which can power off every compute host,
      or Masakari's host monitor. Set enable_hacluster and enable_masakari_hostmonitor to false in your globals.yml.
  block:
    - name: Refuse a new installation
      ansible.builtin.fail: {msg: "{{ nova_evac_advice }}"}
      when: not nova_evac_earlier.stat.exists
    - name: Warn at the end
      ansible.builtin.set_fact:
        nova_evac_warnings: "{{ nova_evac_warnings | default([]) + ['WARNING: ' ~ nova_evac_advice] }}"
