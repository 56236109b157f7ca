---
argument_specs:
  main:
    short_description: The variables and tasks that all playbooks share
    options:
      nova_evac_engine:
        description: Kolla's container engine. Empty for Debian packages.
        choices: ["", docker, podman]
      nova_evac_kolla_command:
        description: The command that runs kolla-ansible. The playbook adds the inventory, the tag and its own options.
        type: list
        elements: str
      nova_evac_node:
        description: This machine's name in the cluster. The default is its C(uname -n).
      nova_evac_address:
        description: The address at which the cluster reaches this machine. The default is C(ansible_host).
      nova_evac_second_address:
        description: This controller's address on corosync's second link, in a cluster that the playbook builds.
      nova_evac_bmc:
        description: The address of this machine's BMC.
      nova_evac_bmc_agent:
        description: The fence agent for that BMC, such as fence_ipmilan or fence_redfish.
      nova_evac_bmc_port:
        description: The port of that BMC, if it is not the agent's default.
        type: raw
      nova_evac_bmc_username:
        description: The user of that BMC.
      nova_evac_bmc_options:
        description: Further parameters of that agent, such as C(cipher) or C(ssl_insecure).
        type: dict
      nova_evac_fence_levels:
        description: >-
          Further fencing levels, for when the BMC fails. Each is a list of devices that must all succeed. A device has an
          C(agent) and that agent's parameters. Its C(password) stays out of the CIB. With PDUs, list the outlet of each
          power supply, and drill each host, or a running host may be evacuated.
        type: list
        elements: list
      nova_evac_broken_bmcs:
        description: The nodes whose fence devices are known to fail. They are not tried, changed or waited for.
        type: list
        elements: str
      nova_evac_shared_disks:
        description: >-
          The aggregate that declares which hosts share this compute host's instance disks. A site with instance monitors
          needs none.
      nova_evac_username:
        description: nova-evac's OpenStack user.
      nova_evac_project_name:
        description: The project in which that user has the admin role.
      nova_evac_parameters:
        description: Parameters of the resource nova-evacuate. An empty value restores the default.
        type: dict
      nova_evac_kolla_config:
        description: The directory with kolla-ansible's globals.yml, on the machine that runs Ansible.
        type: path
      nova_evac_timeout:
        description: The seconds to wait for nodes to be online, and for hosts to be protected.
        type: int
