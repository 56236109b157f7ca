---
# In check mode, the later tasks need what the task registered as nova_evac_needed would have installed.
- name: End a dry run that cannot look further
  ansible.builtin.meta: end_play
  when: >-
    ansible_check_mode and ansible_play_hosts | map('extract', hostvars) | selectattr(nova_evac_needed, 'defined')
    | selectattr(nova_evac_needed, 'changed') | list | length > 0
