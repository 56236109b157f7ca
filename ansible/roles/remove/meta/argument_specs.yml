---
argument_specs:
  main:
    short_description: Remove an empty compute host, or a dead controller, from the cluster
    options:
      nova_evac_remove:
        description: The node's name in the cluster.
        required: true
