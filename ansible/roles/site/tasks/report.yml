---
# The last task of each playbook, so that it is seen.
- name: Show the summary
  ansible.builtin.debug: {msg: "{{ nova_evac_notes }}"}
  vars:
    nova_evac_all: "{{ groups.all | map('extract', hostvars) | list }}"
    nova_evac_notes: >-
      {{ (nova_evac_headline | default([]) + nova_evac_all | map(attribute='nova_evac_unknown', default=[]) | list
          + nova_evac_all | map(attribute='nova_evac_warnings', default=[]) | list + [nova_evac_next_step | default([])])
         | flatten | unique | list }}
  when: nova_evac_notes | length > 0
  run_once: true
