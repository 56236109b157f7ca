---
argument_specs:
  main:
    short_description: Remove nova-evac from the cluster and from the machines. The cluster stays
    options: {}
