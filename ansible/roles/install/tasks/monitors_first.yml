---
# Without the monitors' answers, a new supervisor would leave the instances of a failed host where they are.
# It would also warn that their disks may be local, and no new host would count as protected for minutes.
- name: Install the instance monitor's package
  when: not nova_evac_under_kolla
  block:
    - name: Install the package
      ansible.builtin.include_tasks: packages.yml
      vars: {nova_evac_package: nova-evac-compute}
    - name: List the packages again
      ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: debs}

- name: Write the instance monitor's unit
  ansible.builtin.include_tasks: kolla_files.yml
  vars: {nova_evac_host_files: "{{ nova_evac_kolla_files.monitor }}"}
  when: nova_evac_under_kolla

- name: Turn the instance monitor on
  ansible.builtin.import_tasks: instance_monitor.yml

# A second pass could restart it under Kolla, just before the check.
- name: Note that the instance monitor is on
  ansible.builtin.set_fact: {nova_evac_has_monitor: true}
