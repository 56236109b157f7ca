---
# meta/argument_specs.yml describes these.
nova_evac_patch_migrate: false
nova_evac_patch_allow_down: []
