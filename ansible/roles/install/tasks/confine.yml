---
# Pacemaker may run any resource on a remote node, and prefers an empty one. So an address or a service would move to
# the first compute host. A cluster that has remote nodes already is left as it is, and check names such resources.
- name: Keep the cluster's resources on the controllers
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + item.command }}"
  loop: "{{ nova_evac_cluster.confine | default([]) }}"  # ansible-core 2.14 evaluates the loop of a skipped task
  loop_control: {label: "{{ item.resource }}"}
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
