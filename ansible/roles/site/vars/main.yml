---
# Without those that --limit leaves out, unless it leaves out all.
nova_evac_controllers: >-
  {{ groups.hacluster | select('in', query('inventory_hostnames', ansible_limit | default('all'))) | list
     or groups.hacluster }}
nova_evac_remote_group: "{{ groups['hacluster-remote'] | default([]) }}"
nova_evac_is_controller: "{{ inventory_hostname in groups.hacluster }}"
nova_evac_is_compute: >-
  {{ inventory_hostname in nova_evac_remote_group
     or nova_evac_is_controller and inventory_hostname in groups.compute | default([]) }}
# The controllers that have never run Pacemaker.
nova_evac_bare: >-
  {{ nova_evac_controllers | map('extract', hostvars) | selectattr('nova_evac_machine', 'defined')
     | selectattr('nova_evac_machine.is_bare') | map(attribute='inventory_hostname') | list }}
# The controller that runs the commands for the whole cluster. It is not the one that is being rebooted.
nova_evac_leader: >-
  {{ (nova_evac_controllers + (groups.hacluster if nova_evac_busy_host is defined else []))
     | reject('in', nova_evac_bare + [nova_evac_busy_host | default('')]) | first | default(nova_evac_controllers[0]) }}
nova_evac_under_kolla: "{{ nova_evac_engine != '' }}"
nova_evac_kolla_directory: "{{ nova_evac_kolla_config | nova_evac.ha.local_path }}"
# Put before one of Pacemaker's tools.
nova_evac_prefix: "{{ [nova_evac_engine, 'exec', '-i', 'hacluster_pacemaker'] if nova_evac_engine else [] }}"
nova_evac_machines: "{{ ansible_play_hosts_all | map('extract', hostvars, 'nova_evac_machine') | list }}"
nova_evac_computes: "{{ nova_evac_machines | selectattr('is_compute') | list }}"
nova_evac_known_variables: >-
  {{ query('file', *[role_path | dirname] | product(['site', 'install', 'patch', 'monitoring', 'remove'],
                                                    ['meta/argument_specs.yml']) | map('join', '/'))
     | map('from_yaml') | map(attribute='argument_specs.main.options') | map('list') | flatten + ['nova_evac_volumes'] }}
nova_evac_retries: "{{ nova_evac_timeout | int // 5 }}"
# For setup and the module nova.
nova_evac_login: >-
  {{ {'auth_url': nova_evac_auth_url, 'username': nova_evac_username, 'project_name': nova_evac_project_name}
     | nova_evac.ha.login(nova_evac_parameters, nova_evac_cacert is defined) }}
# The machines that may have nova-api, and those of them that --limit leaves out.
nova_evac_all_apis: "{{ groups['nova-api'] | default(groups.hacluster, true) }}"
nova_evac_api_hosts: "{{ nova_evac_all_apis | select('in', query('inventory_hostnames', ansible_limit | default('all'))) | list }}"
nova_evac_left_out_apis: "{{ nova_evac_all_apis | reject('in', nova_evac_api_hosts) | list }}"
nova_evac_kolla_policy: "{{ nova_evac_kolla_directory }}/config/nova"
# It exists on the controllers until a first installation has ended.
nova_evac_first_install_file: /etc/nova-evac/first-install
# It exists while nova_evac_keep_leftover_guests is true.
nova_evac_keep_guests_file: /etc/systemd/system/nova-evac-instance-monitor.service.d/nova-evac-keep-guests.conf
# Under Kolla: what the packages would have installed. Each path has the name of its template.
nova_evac_kolla_files:
  controller:
    /usr/sbin/nova-evac: controller.sh
    /etc/logrotate.d/nova-evac-hacluster: logrotate
    /etc/systemd/system/libpod-.scope.d/nova-evac.conf: scopes.conf
    /etc/systemd/system/kolla-hacluster_pacemaker-container.service.d/nova-evac.conf: pacemaker.conf
    /etc/systemd/system/nova-evac-keep-parked.service: keep-parked.service
  remote:
    /usr/sbin/nova-evac: compute.sh
    /etc/logrotate.d/nova-evac-hacluster: logrotate
    /etc/systemd/system/libpod-.scope.d/nova-evac.conf: scopes.conf
    /etc/systemd/system/nova-evac-depart.service: depart.service
    /etc/systemd/system/kolla-hacluster_pacemaker_remote-container.service.d/nova-evac.conf: remote.conf
  compute:
    /opt/nova-evac/tools/in-container: in-container.sh
    /etc/systemd/system/nova-evac-restart.service: restart.service
    /etc/systemd/system/nova-evac-announce-gate.service: announce-gate.service
    /etc/systemd/system/nova-evac-announce-gate.timer: announce-gate.timer
    /etc/systemd/system/nova-evac-log-panics.service: log-panics.service
    /etc/systemd/system/kolla-nova_compute-container.service.d/nova-evac-gate.conf: gate.conf
  monitor:
    /etc/systemd/system/nova-evac-instance-monitor.service: instance-monitor.service
    /etc/systemd/system/nova-evac-instance-monitor.service.d/kolla.conf: instance-monitor.conf
