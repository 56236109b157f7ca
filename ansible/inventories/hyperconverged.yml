---
# Three machines with Debian or Ubuntu that are both controllers and compute hosts.
# Define the three vault_ variables with: ansible-vault create group_vars/all/vault.yml
all:
  vars:
    # root, or a user with sudo.
    ansible_user: root
    # The directory that `make packages` has written.
    nova_evac_dist: dist
    # The OpenStack user nova-evac needs the admin role in the project service.
    nova_evac_auth_url: https://keystone.example.org:5000/v3
    nova_evac_password: "{{ vault_openstack_password }}"
    # With a private CA, name its certificate.
    # nova_evac_cacert: ca.crt
    # The BMCs speak IPMI. A host may have its own user, password and nova_evac_bmc_agent.
    nova_evac_bmc_username: fence
    nova_evac_bmc_password: "{{ vault_bmc_password }}"
    # Nova's transport_url. Remove this line if the controllers have a nova.conf.
    nova_evac_transport_url: "{{ vault_transport_url }}"
    # An instance whose disk no other host has waits for its failed host. If such disks are really local, this line
    # accepts that, and ends the warnings. With evacuate, the instance would move, and get a blank disk.
    # nova_evac_parameters: {local_disks: leave}
# The controllers. The cluster uses ansible_host, unless a machine has a nova_evac_address.
hacluster:
  hosts:
    ctl1: {ansible_host: 192.0.2.11, nova_evac_bmc: ipmi-ctl1.example.org}
    ctl2: {ansible_host: 192.0.2.12, nova_evac_bmc: ipmi-ctl2.example.org}
    ctl3: {ansible_host: 192.0.2.13, nova_evac_bmc: ipmi-ctl3.example.org}
# The compute hosts are the same machines. List any plain compute host here too, under hosts.
hacluster-remote:
  children:
    hacluster:
# The machines with Prometheus and Grafana. Only the playbooks monitoring and uninstall use them.
monitoring:
  hosts:
    prometheus-1:
