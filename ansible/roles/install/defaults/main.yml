---
# meta/argument_specs.yml describes these.
nova_evac_reconfigure: false
nova_evac_kolla_volumes: []
nova_evac_correct_fencing: []
nova_evac_keep_leftover_guests: false
nova_evac_disarmed: false
nova_evac_masakari_monitor_stopped: false
