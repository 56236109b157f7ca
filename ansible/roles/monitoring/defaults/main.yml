---
# meta/argument_specs.yml describes these.
nova_evac_metrics_port: 9817
nova_evac_scrape_file: >-
  {{ nova_evac_kolla_directory ~ '/config/prometheus/prometheus.yml.d/nova-evac.yml' if nova_evac_engine
     else '/etc/prometheus/scrape.d/nova-evac.yml' }}
nova_evac_rules_file: >-
  {{ nova_evac_kolla_directory ~ '/config/prometheus/nova-evac.rules' if nova_evac_engine
     else '/etc/prometheus/rules.d/nova-evac.yml' }}
nova_evac_dashboard_file: >-
  {{ nova_evac_kolla_directory ~ '/config/grafana/dashboards/nova-evac.json' if nova_evac_engine
     else '/var/lib/grafana/dashboards/nova-evac.json' }}
