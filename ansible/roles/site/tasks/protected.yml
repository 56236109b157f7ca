---
# By name, so that --limit can leave out a host that is in repair. A host that is out of use is never protected.
- name: Wait until the hosts are protected
  ansible.builtin.command:
    argv: >-
      {{ ['/usr/sbin/nova-evac', 'status', '--wait-protected=' ~ nova_evac_timeout ~ 's']
         + nova_evac_broken_bmcs | map('regex_replace', '^', '--allow-unfenceable=') | list
         + (nova_evac_computes | map(attribute='node') | list if ansible_limit is defined else []) }}
  changed_when: false
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
