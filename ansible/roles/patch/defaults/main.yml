---
# meta/argument_specs.yml describes these.
nova_evac_patch_move_back: false
nova_evac_patch_copy_local_disks: false
nova_evac_patch_allow_down: []
