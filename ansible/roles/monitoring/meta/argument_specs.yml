---
argument_specs:
  main:
    short_description: Expose the metrics, and write the scrape job, the alert rules and the dashboard
    description: >-
      The files go to the hosts of the group monitoring. Under Kolla they go to its configuration instead, on the
      machine that runs Ansible.
    options:
      nova_evac_metrics_port:
        description: The port on which the supervisors serve their metrics, on all addresses.
        type: int
      nova_evac_scrape_file:
        description: The file for the scrape job.
        type: path
      nova_evac_rules_file:
        description: The file for the alert rules.
        type: path
      nova_evac_dashboard_file:
        description: The file for the dashboard.
        type: path
