---
# With no_log, ansible-core 2.14 would refuse a value from `ansible-vault encrypt_string`. The validation prints no value.
argument_specs:
  main:
    short_description: Install or upgrade nova-evac, and create a cluster if there is none
    options: &options
      nova_evac_auth_url:
        description: Keystone's URL.
        required: true
      nova_evac_password:
        description: The password of nova-evac's OpenStack user.
        required: true
        type: raw
      nova_evac_cacert:
        description: The CA certificate of the API endpoints, on the machine that runs Ansible.
        type: path
      nova_evac_bmc_password:
        description: The password of this machine's BMC. The default is that of the first controller.
        type: raw
      nova_evac_correct_fencing:
        description: The nodes whose fence devices are to be corrected from the inventory, although nothing proves it right.
        type: list
        elements: str
      nova_evac_spare_silent_hosts:
        description: >-
          Whether hosts keep their power in a network failure. By default, that is on for a cluster that has no hook yet,
          and any other cluster stays as it is.
        type: bool
      nova_evac_keep_leftover_guests:
        description: Forbids this compute host's instance monitor to remove leftover guests. Each then needs an operator.
        type: bool
      nova_evac_disarmed:
        description: >-
          Has a first installation begin with a trial, in which no host is recovered until C(nova-evac arm). It has no
          effect on a site that has nova-evac.
        type: bool
      nova_evac_reserve_evacuations:
        description: >-
          Whether to write the rule with which Nova refuses evacuations to all but nova-evac. By default, only a first
          installation does, if nobody else has to evacuate. False takes out no rule.
        type: bool
      nova_evac_masakari_monitor_stopped:
        description: States that masakari-hostmonitor is stopped on every machine. A first installation beside Masakari needs it.
        type: bool
      nova_evac_transport_url:
        description: Nova's transport_url, as in nova.conf. Needed only if the controllers have no nova.conf.
        type: raw
      nova_evac_dist:
        description: The directory with the Debian packages, on the machine that runs Ansible. Required without Kolla.
        type: path
      nova_evac_program:
        description: The program, on the machine that runs Ansible. Required under Kolla.
        type: path
      nova_evac_kolla_image:
        description: Kolla's image hacluster-pacemaker, with the tag that kolla-ansible uses. Required under Kolla.
      nova_evac_kolla_sources:
        description: >-
          A file of apt (.sources or .list) or dnf (.repo) on the machine that runs Ansible. It replaces the package
          sources of that image.
        type: path
      nova_evac_kolla_volumes:
        description: Further volumes of the container hacluster_pacemaker.
        type: list
        elements: str
      nova_evac_reconfigure:
        description: Run Kolla's role even if the containers are as nova-evac needs them.
        type: bool
  preflight:
    short_description: Find every problem that would stop an installation
    options: *options
