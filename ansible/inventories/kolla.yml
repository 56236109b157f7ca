---
# A cloud of kolla-ansible. Pass this file after Kolla's inventory, and use the same host names: -i multinode -i kolla.yml
# First set enable_hacluster and enable_masakari_hostmonitor to false in globals.yml.
# Define the three vault_ variables with: ansible-vault create group_vars/all/vault.yml
all:
  vars:
    # docker or podman.
    nova_evac_engine: docker
    # The file that `make build` has written.
    nova_evac_program: bin/nova-evac
    # Kolla's image, with the tag that you deploy.
    nova_evac_kolla_image: registry.example.org/hacluster-pacemaker:2026.1-debian-trixie
    # Signed package sources for that image. Kolla's published images need them.
    # nova_evac_kolla_sources: debian.sources
    # The OpenStack user nova-evac needs the admin role in the project service.
    nova_evac_auth_url: https://keystone.example.org:5000/v3
    nova_evac_password: "{{ vault_openstack_password }}"
    # With a private CA, name its certificate.
    # nova_evac_cacert: ca.crt
    # The BMCs speak IPMI. A host may have its own user, password and nova_evac_bmc_agent.
    nova_evac_bmc_username: fence
    nova_evac_bmc_password: "{{ vault_bmc_password }}"
    # Nova's transport_url. Remove this line if the controllers have nova-conductor.
    nova_evac_transport_url: "{{ vault_transport_url }}"
    # An instance whose disk no other host has waits for its failed host. If such disks are really local, this line
    # accepts that, and ends the warnings. With evacuate, the instance would move, and get a blank disk.
    # nova_evac_parameters: {local_disks: leave}
# The controllers, with the addresses of Kolla's api_interface. One that computes is also in Kolla's group compute.
hacluster:
  hosts:
    ctl1: {nova_evac_address: 192.0.2.11, nova_evac_bmc: ipmi-ctl1.example.org}
    ctl2: {nova_evac_address: 192.0.2.12, nova_evac_bmc: ipmi-ctl2.example.org}
    ctl3: {nova_evac_address: 192.0.2.13, nova_evac_bmc: ipmi-ctl3.example.org}
# The other compute hosts. No controller may be in this group, in Kolla's inventory either.
hacluster-remote:
  hosts:
    compute-1: {nova_evac_address: 192.0.2.101, nova_evac_bmc: ipmi-compute-1.example.org}
    compute-2: {nova_evac_address: 192.0.2.102, nova_evac_bmc: ipmi-compute-2.example.org}
    compute-3: {nova_evac_address: 192.0.2.103, nova_evac_bmc: ipmi-compute-3.example.org}
