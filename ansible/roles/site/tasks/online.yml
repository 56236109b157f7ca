---
# Waits for the nodes nova_evac_wanted, or for all nodes while fencing is off.
- name: Wait until the nodes are online
  nova_evac.ha.cluster_info:
    prefix: "{{ nova_evac_prefix }}"
  register: nova_evac_cluster
  until: nova_evac_cluster.online is defined and nova_evac_cluster | nova_evac.ha.awaited_nodes(nova_evac_wanted) | length == 0
  retries: "{{ 1 if ansible_check_mode else nova_evac_retries }}"
  delay: 5
  ignore_errors: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Require the nodes to be online
  ansible.builtin.fail:
    msg: "{{ nova_evac_cluster | nova_evac.ha.why_not_online(nova_evac_wanted, nova_evac_under_kolla) }}"
  when: nova_evac_cluster is failed
  run_once: true
