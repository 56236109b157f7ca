---
# meta/argument_specs.yml describes these.
nova_evac_engine: ""
nova_evac_kolla_command: [kolla-ansible, reconfigure]
nova_evac_address: "{{ ansible_host | default(inventory_hostname) }}"
nova_evac_second_address: ""
nova_evac_bmc: ""
nova_evac_bmc_agent: fence_ipmilan
nova_evac_bmc_port: ""
nova_evac_bmc_options: {}
nova_evac_fence_levels: []
nova_evac_bmc_username: fence
nova_evac_broken_bmcs: []
nova_evac_shared_disks: ""
nova_evac_username: nova-evac
nova_evac_project_name: service
nova_evac_parameters: {}
nova_evac_kolla_config: /etc/kolla
nova_evac_timeout: 600
