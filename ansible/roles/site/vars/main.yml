---
nova_evac_controllers: "{{ groups['hacluster'] }}"
nova_evac_is_controller: "{{ inventory_hostname in nova_evac_controllers }}"
# The controller that runs the commands for the whole cluster.
nova_evac_leader: "{{ nova_evac_controllers | first }}"
nova_evac_under_kolla: "{{ nova_evac_engine != '' }}"
# Put before one of Pacemaker's tools.
nova_evac_prefix: "{{ [nova_evac_engine, 'exec', '-i', 'hacluster_pacemaker'] if nova_evac_engine else [] }}"
nova_evac_machines: "{{ ansible_play_hosts_all | map('extract', hostvars, 'nova_evac_machine') | list }}"
nova_evac_computes: "{{ nova_evac_machines | rejectattr('is_controller') | list }}"
nova_evac_retries: "{{ nova_evac_timeout | int // 5 }}"
# For the module nova.
nova_evac_login: >-
  {{ {'auth_url': nova_evac_auth_url, 'username': nova_evac_username, 'project_name': nova_evac_project_name,
      'user_domain': 'Default', 'project_domain': 'Default'}
     | combine({'cacert': '/etc/nova-evac/ca.crt'} if nova_evac_cacert is defined else {})
     | combine(nova_evac_parameters | dict2items | selectattr('value') | selectattr('key', 'in',
         ['user_domain', 'project_domain', 'region_name', 'endpoint_type']) | items2dict) }}
# Under Kolla: what the packages would have installed. Each path has the name of its template.
nova_evac_kolla_files:
  controller:
    /usr/sbin/nova-evac: controller.sh
    /opt/nova-evac/image/Containerfile: Containerfile
    /etc/logrotate.d/nova-evac-hacluster: logrotate
    /etc/systemd/system/libpod-.scope.d/nova-evac.conf: scopes.conf
    /etc/systemd/system/kolla-hacluster_pacemaker-container.service.d/nova-evac.conf: pacemaker.conf
    /etc/systemd/system/nova-evac-keep-parked.service: keep-parked.service
  compute:
    /usr/sbin/nova-evac: compute.sh
    /opt/nova-evac/tools/in-container: in-container.sh
    /etc/logrotate.d/nova-evac-hacluster: logrotate
    /etc/systemd/system/libpod-.scope.d/nova-evac.conf: scopes.conf
    /etc/systemd/system/nova-evac-depart.service: depart.service
    /etc/systemd/system/nova-evac-restart.service: restart.service
    /etc/systemd/system/nova-evac-announce-gate.service: announce-gate.service
    /etc/systemd/system/nova-evac-announce-gate.timer: announce-gate.timer
    /etc/systemd/system/kolla-hacluster_pacemaker_remote-container.service.d/nova-evac.conf: remote.conf
    /etc/systemd/system/kolla-nova_compute-container.service.d/nova-evac-gate.conf: gate.conf
