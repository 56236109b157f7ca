---
- name: Check the groups
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: whole_site}

- name: Make sure that setup fences no node
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: online}
  vars: {nova_evac_wanted: []}

- name: Expose the metrics, but not the status page
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: setup}
  vars:
    nova_evac_options: []
    nova_evac_set:
      metrics: "0.0.0.0:{{ nova_evac_metrics_port }}"
      metrics_expose: "{{ nova_evac_parameters.metrics_expose | default('metrics', true) }}"

- name: Install the hourly check, which the package would have brought
  ansible.builtin.copy: {src: "{{ item }}", dest: /etc/systemd/system/, mode: "0644"}
  loop: [nova-evac-check.service, nova-evac-check.timer]
  when: nova_evac_is_controller and nova_evac_under_kolla
  register: nova_evac_check_units

- name: Enable the hourly check
  ansible.builtin.systemd: {name: nova-evac-check.timer, state: started, enabled: true, daemon_reload: true}
  when: nova_evac_is_controller and not (ansible_check_mode and nova_evac_check_units is changed)

- name: Write the files
  when: nova_evac_has_monitoring_files
  delegate_to: "{{ 'localhost' if nova_evac_under_kolla else inventory_hostname }}"
  become: "{{ not nova_evac_under_kolla }}"
  block:
    # Those that exist keep their mode.
    - name: Create the directories  # noqa: risky-file-permissions
      ansible.builtin.file: {path: "{{ item | dirname }}", state: directory}
      loop: ["{{ nova_evac_scrape_file }}", "{{ nova_evac_rules_file }}", "{{ nova_evac_dashboard_file }}"]

    - name: Write the scrape job
      ansible.builtin.template: {src: scrape.yml.j2, dest: "{{ nova_evac_scrape_file }}", mode: "0644"}

    - name: Write the alert rules
      ansible.builtin.copy: {src: nova-evac.rules.yml, dest: "{{ nova_evac_rules_file }}", mode: "0644"}

    - name: Write the dashboard
      ansible.builtin.copy: {src: nova-evac-dashboard.json, dest: "{{ nova_evac_dashboard_file }}", mode: "0644"}

- name: Note the remaining steps
  ansible.builtin.set_fact:
    nova_evac_next_step:
      - >-
        {{ "Next: run 'kolla-ansible reconfigure --tags prometheus,grafana'." if nova_evac_under_kolla
           else 'Next: have prometheus.yml load ' ~ nova_evac_scrape_file ~ ' and ' ~ nova_evac_rules_file
                ~ ', as in docs/ansible.md, and reload Prometheus.' }}
      - Then run 'nova-evac test-alert' on a controller, to prove that a page arrives.
