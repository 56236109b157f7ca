---
# Waits for nova_evac_wanted. While fencing is off it waits for all nodes: setup is going to enable it, and Pacemaker
# then powers off every node that it cannot reach.
- name: Wait until the nodes are online
  nova_evac.ha.cluster_info:
    prefix: "{{ nova_evac_prefix }}"
  register: nova_evac_cluster
  until: >-
    nova_evac_cluster.online is defined and (nova_evac_wanted + ([] if nova_evac_cluster.fencing else
    nova_evac_cluster.nodes)) | difference(nova_evac_cluster.online) | length == 0
  retries: "{{ 1 if ansible_check_mode else nova_evac_retries }}"
  delay: 5
  ignore_errors: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Require the nodes to be online
  ansible.builtin.fail:
    msg: >-
      {% if nova_evac_cluster.online is defined -%}
      Not online: {{ (nova_evac_wanted + nova_evac_cluster.nodes) | difference(nova_evac_cluster.online) | sort
      | join(', ') }}.
      {% else %}
      {{ nova_evac_cluster.msg }}.
      {% endif %}
      {% if not nova_evac_cluster.fencing | default(not nova_evac_under_kolla) %}
      FENCING {{ 'IS' if nova_evac_cluster.fencing is defined else 'MAY BE' }} OFF, AND NO FAILED HOST IS EVACUATED.
      'nova-evac setup --apply' enables it, and has every node powered off that is not online.
      {% endif %}
      Bring the nodes back, and run the playbook again.
  when: nova_evac_cluster is failed
  run_once: true
