# Every variable of this release. Those of Kolla are set too, but without an engine only their types count.
# Only the controller has the BMCs' common password, and some secrets end with a line break, as those from `echo` do.
all:
  vars:
    nova_evac_node: "{{ inventory_hostname }}"
    nova_evac_dist: /usr/src/nova-evac/dist
    nova_evac_auth_url: "{{ keystone }}"
    nova_evac_cacert: redfish.pem
    nova_evac_username: admin
    nova_evac_project_name: admin
    nova_evac_password: "secret\n"
    nova_evac_transport_url: rabbit://nova:broker-secret@broker.invalid/
    nova_evac_parameters: {endpoint_type: public}
    nova_evac_spare_silent_hosts: true
    nova_evac_timeout: 300
    nova_evac_bmc: 127.0.0.1
    nova_evac_bmc_username: "fence\n"
    nova_evac_broken_bmcs: [compute-3]
    nova_evac_correct_fencing: []

    nova_evac_engine: ""
    nova_evac_reconfigure: false
    nova_evac_program: bin/nova-evac
    nova_evac_kolla_config: /etc/kolla
    nova_evac_kolla_command: [kolla-ansible, deploy]
    nova_evac_kolla_image: registry.example.org/hacluster-pacemaker:2026.1-debian-trixie
    nova_evac_kolla_sources: debian.sources
    nova_evac_kolla_volumes: ["/srv/hooks:/srv/hooks:ro"]

    nova_evac_patch_migrate: true
    nova_evac_patch_allow_down: ["name:test-*"]
    nova_evac_patch_controllers: true
    nova_evac_patch_tasks: upgrade.yml
    nova_evac_patch_checks: galera.yml
    nova_evac_patch_host_checks: ceph.yml
    nova_evac_patch_timeout: 900

    nova_evac_metrics_port: 9818
    nova_evac_scrape_file: /srv/prometheus/scrape.yml
    nova_evac_rules_file: /srv/prometheus/rules.yml
    nova_evac_dashboard_file: /srv/grafana/nova-evac.json
    nova_evac_remove: compute-5
hacluster:
  vars:
    vault_bmc_password: "bmc-secret\n"
    nova_evac_bmc_password: "{{ vault_bmc_password }}"
  hosts:
    ctl1: {nova_evac_address: 127.0.0.1, nova_evac_second_address: 127.0.0.2, nova_evac_bmc_port: "{{ ports.first }}"}
hacluster-remote:
  vars:
    nova_evac_shared_disks: ceph
  hosts:
    # The controller also computes.
    ctl1:
    # Its BMC needs a privlvl, which only the cluster has.
    compute-1:
      nova_evac_bmc_port: "{{ ports.operator }}"
      nova_evac_bmc_options: {cipher: 3, verbose: false}
      nova_evac_fence_levels:
        - - {agent: fence_ipmilan, ipaddr: 127.0.0.1, ipport: "{{ ports.second }}", login: fence, password: bmc-secret}
    compute-2:
      nova_evac_bmc_agent: fence_redfish
      nova_evac_bmc_port: "{{ ports.redfish }}"
      nova_evac_bmc_password: redfish-secret
      nova_evac_bmc_options: {ssl_insecure: true}
    # The BMC of compute-3 is out of order, and the operator fences compute-4 in another way.
    compute-3: {nova_evac_bmc_port: "{{ ports.dark }}"}
    compute-4: {nova_evac_bmc: ""}
