---
- name: List the packages
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: debs}

- name: Purge the packages
  ansible.builtin.apt: {name: "{{ nova_evac_left }}", state: absent, purge: true}
  environment: {NEEDRESTART_SUSPEND: "1"}
  vars:
    nova_evac_left: "{{ nova_evac_known_debs | intersect(['nova-evac', 'nova-evac-compute', 'nova-evac-common']) }}"
  when: nova_evac_left | length > 0
