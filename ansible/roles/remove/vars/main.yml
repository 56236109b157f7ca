---
nova_evac_removes_member: "{{ nova_evac_remove in nova_evac_cluster.members }}"
