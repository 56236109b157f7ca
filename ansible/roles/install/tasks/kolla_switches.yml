---
- name: Note the switches that the inventory has on
  ansible.builtin.set_fact:
    nova_evac_switches: >-
      {{ ['enable_hacluster'] * (enable_hacluster | default(false) | bool)
         + ['enable_masakari'] * (enable_masakari | default(false) | bool)
         + ['enable_masakari_hostmonitor'] * (enable_masakari_hostmonitor | default(false) | bool) }}

- name: Look at Kolla's settings
  nova_evac.ha.kolla:
    step: switches
    config: "{{ nova_evac_kolla_config | nova_evac.ha.local_path }}"
    switched_on: "{{ ansible_play_hosts | map('extract', hostvars, 'nova_evac_switches') | flatten | unique | list }}"
  register: nova_evac_switched
  run_once: true
