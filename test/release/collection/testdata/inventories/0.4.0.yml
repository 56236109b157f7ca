# Only the controllers have the BMCs' password, and the secrets end with a line break, as those from `echo` do.
# The BMC of compute-1 needs a privlvl, for which this release had no variable.
all:
  vars:
    nova_evac_node: "{{ inventory_hostname }}"
    nova_evac_dist: /usr/src/nova-evac/dist
    nova_evac_auth_url: "{{ keystone }}"
    nova_evac_username: admin
    nova_evac_project_name: admin
    nova_evac_password: "secret\n"
    nova_evac_bmc: 127.0.0.1
    nova_evac_bmc_username: "fence\n"
    nova_evac_parameters: {endpoint_type: public}
    nova_evac_timeout: 300
    nova_evac_patch_migrate: true
    nova_evac_patch_tasks: upgrade.yml
    nova_evac_patch_timeout: 900
hacluster:
  vars:
    vault_bmc_password: "bmc-secret\n"
    nova_evac_bmc_password: "{{ vault_bmc_password }}"
  hosts:
    ctl1: {nova_evac_address: 127.0.0.1, nova_evac_bmc_port: "{{ ports.first }}"}
hacluster-remote:
  vars:
    nova_evac_shared_disks: ceph
  hosts:
    compute-1: {nova_evac_bmc_port: "{{ ports.operator }}"}
