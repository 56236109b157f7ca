# The BMC of compute-2 is out of order, and the operator fences compute-3 in another way.
all:
  vars:
    nova_evac_node: "{{ inventory_hostname }}"
    nova_evac_dist: /usr/src/nova-evac/dist
    nova_evac_auth_url: "{{ keystone }}"
    nova_evac_username: admin
    nova_evac_project_name: admin
    nova_evac_password: secret
    nova_evac_bmc_password: bmc-secret
    nova_evac_broken_bmcs: [compute-2]
hacluster:
  hosts:
    ctl1: {nova_evac_bmc: 127.0.0.1, nova_evac_bmc_port: "{{ ports.first }}"}
hacluster-remote:
  hosts:
    compute-1: {nova_evac_bmc: 127.0.0.1, nova_evac_bmc_port: "{{ ports.operator }}"}
    compute-2: {nova_evac_bmc: 127.0.0.1, nova_evac_bmc_port: "{{ ports.dark }}"}
    compute-3:
