# As 0.5.1, with sparing, a second link, and the new variables of patch.
all:
  vars:
    nova_evac_node: "{{ inventory_hostname }}"
    nova_evac_dist: /usr/src/nova-evac/dist
    nova_evac_auth_url: "{{ keystone }}"
    nova_evac_username: admin
    nova_evac_project_name: admin
    nova_evac_password: secret
    nova_evac_bmc: 127.0.0.1
    nova_evac_bmc_password: bmc-secret
    nova_evac_correct_fencing: []
    nova_evac_patch_checks: galera.yml
    nova_evac_patch_host_checks: ceph.yml
    nova_evac_patch_allow_down: ["name:test-*"]
    nova_evac_patch_controllers: true
    nova_evac_spare_silent_hosts: true
hacluster:
  hosts:
    ctl1: {nova_evac_bmc_port: "{{ ports.first }}", nova_evac_second_address: 127.0.0.2}
hacluster-remote:
  hosts:
    ctl1:
    compute-1:
      nova_evac_bmc_port: "{{ ports.operator }}"
      nova_evac_bmc_options: {privlvl: operator, cipher: 3, verbose: false}
      nova_evac_fence_levels:
        - - {agent: fence_ipmilan, ipaddr: 127.0.0.1, ipport: "{{ ports.second }}", login: fence, password: bmc-secret}
    compute-2:
      nova_evac_bmc_agent: fence_redfish
      nova_evac_bmc_port: "{{ ports.redfish }}"
      nova_evac_bmc_password: redfish-secret
      nova_evac_bmc_options: {ssl_insecure: true}
