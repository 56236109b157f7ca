---
- name: Check the groups
  ansible.builtin.assert:
    that: item.holds | bool
    fail_msg: "{{ item.otherwise }}"
    quiet: true
  loop:
    - holds: "{{ nova_evac_controllers | difference(ansible_play_hosts_all) | length == 0 }}"
      otherwise: The playbook needs the hosts of the group hacluster. With --limit, leave out only those that are dead.
    - holds: "{{ 2 * nova_evac_controllers | length > groups.hacluster | length }}"
      otherwise: The playbook needs most hosts of the group hacluster.
    - holds: "{{ 'hacluster-remote' in groups or 'hacluster_remote' not in groups }}"
      otherwise: The group of the compute hosts is hacluster-remote, with a hyphen, as in Kolla's inventory.
    - holds: "{{ not nova_evac_under_kolla or groups.hacluster | intersect(nova_evac_remote_group) | length == 0 }}"
      otherwise: >-
        Kolla's role would make a remote node of each controller in hacluster-remote. Take the controllers out of that
        group. It is enough that they are in the group compute.
  loop_control: {label: "{{ item.holds }}"}
  run_once: true
