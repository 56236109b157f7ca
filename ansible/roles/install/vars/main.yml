---
nova_evac_agents: >-
  {{ (nova_evac_all_fencing | map(attribute='bmc') | selectattr('ip') | list
      + nova_evac_all_fencing | map(attribute='levels') | flatten) | map(attribute='agent') | unique | sort }}
nova_evac_all_fencing: >-
  {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('nova_evac_fencing', 'defined')
     | map(attribute='nova_evac_fencing') | list }}
# The others found the cluster together.
nova_evac_has_cluster: "{{ nova_evac_bare != nova_evac_controllers }}"
nova_evac_is_joining: "{{ nova_evac_has_cluster and inventory_hostname in nova_evac_bare }}"
nova_evac_controller_nodes: "{{ nova_evac_machines | selectattr('is_controller') | map(attribute='node') | list }}"
nova_evac_second_addresses: >-
  {{ nova_evac_machines | selectattr('is_controller') | map(attribute='second_address') | select | list }}
nova_evac_is_new_host: "{{ not nova_evac_is_controller and nova_evac_machine.node not in nova_evac_cluster.nodes }}"
# With the tag of Kolla's image: after an upgrade of Kolla, its role does not find an outdated one.
nova_evac_image_name: localhost/nova-evac/hacluster-pacemaker
nova_evac_image: "{{ nova_evac_image_name }}:{{ nova_evac_kolla_image.split(':') | last }}"
nova_evac_needs_kolla_role: "{{ ansible_play_hosts | map('extract', hostvars, 'nova_evac_role_needed') | map('bool') is any }}"
nova_evac_has_kolla_cluster: >-
  {{ 'hacluster_pacemaker' in ansible_play_hosts | map('extract', hostvars, ['nova_evac_containers', 'stdout_lines']) | flatten }}
nova_evac_shared_disks_by_node: "{{ nova_evac_computes | items2dict(key_name='node', value_name='shared_disks') }}"
nova_evac_has_other_supervisors: "{{ nova_evac_cluster.versions | difference([nova_evac_version.stdout.split()[1]]) | length > 0 }}"
# Kolla's role turns fencing off until setup runs. A monitor that already suits the supervisors must not delay that.
nova_evac_restores_fencing_first: >-
  {{ nova_evac_kolla_run is defined and nova_evac_site.is_installed and not nova_evac_has_other_supervisors
     and nova_evac_survey.containers | select('match', 'hacluster_') | list | length > 0 }}
nova_evac_surveys: "{{ ansible_play_hosts_all | map('extract', hostvars, 'nova_evac_survey') | list }}"
nova_evac_open_ports: "{{ ansible_play_hosts_all | map('extract', hostvars, ['nova_evac_opened', 'ports']) | flatten }}"
nova_evac_blocked_ports: "{{ nova_evac_controllers | map('extract', hostvars, ['nova_evac_probed', 'ports']) | flatten }}"
nova_evac_is_first: "{{ not nova_evac_site.is_installed or nova_evac_unfinished.stat.exists }}"
nova_evac_read_apis: >-
  {{ nova_evac_policies.results | selectattr('has_api', 'defined') | selectattr('has_api') | map(attribute='item') | list }}
# For the filters in plugins/filter/reservation.py.
nova_evac_reservation:
  wish: "{{ [nova_evac_reserve_evacuations | bool] if nova_evac_reserve_evacuations is defined else [] }}"
  is_first: "{{ nova_evac_is_first | bool }}"
  is_in_trial: "{{ nova_evac_is_in_trial | bool }}"
  under_kolla: "{{ nova_evac_under_kolla | bool }}"
  is_listed: "{{ groups['nova-api'] | default([]) | length > 0 }}"
  left_out: "{{ nova_evac_left_out_apis }}"
  machines: "{{ nova_evac_policies.results | default([]) }}"
  source: "{{ nova_evac_policy_source }}"
  cloud: "{{ nova_evac_cloud }}"
# A dry run has not begun the trial.
nova_evac_is_in_trial: "{{ nova_evac_cluster.is_in_trial or nova_evac_disarmed | bool and not nova_evac_site.is_installed }}"
# The absolute paths of the operator's files. One that is not set is empty.
nova_evac_local:
  nova_evac_dist: "{{ nova_evac_dist | default('') | nova_evac.ha.local_path }}"
  nova_evac_program: "{{ nova_evac_program | default('') | nova_evac.ha.local_path }}"
  nova_evac_cacert: "{{ nova_evac_cacert | default('') | nova_evac.ha.local_path }}"
  nova_evac_kolla_sources: "{{ nova_evac_kolla_sources | default('') | nova_evac.ha.local_path }}"
