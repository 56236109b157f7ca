---
nova_evac_with_bmc: "{{ nova_evac_machines | selectattr('bmc') | list }}"
nova_evac_bmcs: >-
  {{ nova_evac_with_bmc | map(attribute='bmc') | zip(nova_evac_with_bmc | map(attribute='bmc_port'))
     | map('join', ':') | list }}
nova_evac_controller_nodes: "{{ nova_evac_machines | selectattr('is_controller') | map(attribute='node') | list }}"
nova_evac_is_new_host: "{{ not nova_evac_is_controller and nova_evac_machine.node not in nova_evac_cluster.nodes }}"
# With the tag of Kolla's image: after an upgrade of Kolla, its role does not find an outdated one.
nova_evac_image_name: localhost/nova-evac/hacluster-pacemaker
nova_evac_image: "{{ nova_evac_image_name }}:{{ nova_evac_kolla_image.split(':') | last }}"
