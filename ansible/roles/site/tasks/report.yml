---
# The last task of each playbook, so that it is seen.
- name: Show the summary
  ansible.builtin.debug: {msg: "{{ nova_evac_notes }}"}
  vars:
    # Before ansible-core 2.19, a variable that holds a host's hostvars evaluates all of them, also the site's own.
    nova_evac_notes: >-
      {{ (nova_evac_headline | default([])
          + groups.all | map('extract', hostvars) | map(attribute='nova_evac_result', default=[]) | list
          + groups.all | map('extract', hostvars) | map(attribute='nova_evac_unknown', default=[]) | list
          + groups.all | map('extract', hostvars) | map(attribute='nova_evac_warnings', default=[]) | list
          + [nova_evac_next_step | default([])])
         | flatten | unique | list }}
  when: nova_evac_notes | length > 0
  run_once: true
