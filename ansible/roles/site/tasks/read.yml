---
- name: Read the cluster
  nova_evac.ha.cluster_info:
    prefix: "{{ nova_evac_prefix }}"
  register: nova_evac_cluster
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
