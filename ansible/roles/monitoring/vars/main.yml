---
nova_evac_has_monitoring_files: >-
  {{ inventory_hostname in ([nova_evac_leader] if nova_evac_under_kolla else groups.monitoring | default([])) }}
