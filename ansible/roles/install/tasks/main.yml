---
# Each step looks at what is there, and not at what this run has changed. So a second run completes an interrupted one.
- name: Run the preflight
  ansible.builtin.import_tasks: preflight.yml

- name: Write the secrets
  ansible.builtin.include_tasks: secrets.yml
  when: nova_evac_is_controller

- name: Install the cluster and the program
  ansible.builtin.include_tasks: "{{ 'kolla.yml' if nova_evac_under_kolla else 'debian.yml' }}"

- name: Configure the cluster
  ansible.builtin.include_tasks: cluster.yml

- name: Install the gate and parking
  ansible.builtin.include_tasks: "{{ 'kolla_compute.yml' if nova_evac_under_kolla else 'packages.yml' }}"
  vars: {nova_evac_package: nova-evac-compute}
  when: nova_evac_is_compute

# The unit's timer would come too late for the check.
- name: Announce the gate
  ansible.builtin.command: systemctl start nova-evac-announce-gate.service  # noqa: command-instead-of-module
  changed_when: false
  when: nova_evac_is_compute

- name: Turn the instance monitor on, where that was deferred
  ansible.builtin.include_tasks: instance_monitor.yml
  when: nova_evac_is_compute and nova_evac_site.asks_monitors and nova_evac_has_monitor is not defined

- name: Turn the instance monitor off
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: no_instance_monitor}
  when: nova_evac_is_compute and not nova_evac_site.asks_monitors

- name: Check the result
  ansible.builtin.import_tasks: result.yml

- name: Reserve evacuations
  ansible.builtin.include_tasks: reserve.yml
  when: inventory_hostname == nova_evac_leader

- name: Note that the installation has ended
  ansible.builtin.file: {path: "{{ nova_evac_first_install_file }}", state: absent}
  when: nova_evac_is_controller
