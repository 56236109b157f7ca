---
# For a site whose cluster or fence agents this run has only just installed.
- name: Try the fence devices
  ansible.builtin.import_tasks: fence_devices.yml
  vars: {nova_evac_step: try}

- name: Note the result
  ansible.builtin.set_fact:
    nova_evac_trial: "{{ hostvars[nova_evac_leader].nova_evac_devices }}"

- name: Require a complete trial
  ansible.builtin.assert:
    that: nova_evac_trial.lacks == ''
    fail_msg: >-
      The fence devices cannot be tried: {{ nova_evac_trial.lacks }}.
      {{ 'For a new fence agent, run the playbook reconfigure.' if nova_evac_under_kolla else '' }}
    quiet: true
  run_once: true

- name: Write their passwords
  ansible.builtin.import_tasks: fence_devices.yml
  vars: {nova_evac_step: store}
