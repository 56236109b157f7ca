---
# While hosts are silent, Pacemaker tries their connections on one controller after another, and moves every resource
# without stickiness to balance them. The default also covers what an operator adds later.
- name: Make the resources of a new cluster sticky
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + ['crm_attribute', '--type=rsc_defaults', '--name=resource-stickiness', '--update=1'] }}"
  when: nova_evac_site.builds_cluster and not nova_evac_cluster.has_default_stickiness
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
