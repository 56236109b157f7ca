---
- name: Require all controllers, and no machine with two roles
  ansible.builtin.assert:
    that:
      - nova_evac_controllers | difference(ansible_play_hosts_all) | length == 0
      - nova_evac_controllers | intersect(groups['hacluster-remote']) | length == 0
    fail_msg: The playbook needs every host of the group hacluster, and none of them may be in hacluster-remote.
    quiet: true
  run_once: true
