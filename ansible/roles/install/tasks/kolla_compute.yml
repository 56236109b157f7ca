---
# The program runs on the host, where it sees the machine's boots and its shutdown. Only Pacemaker's tools run in the
# container.
- name: Write the compute host's files
  ansible.builtin.import_tasks: kolla_files.yml
  vars:
    nova_evac_host_files: >-
      {{ nova_evac_kolla_files.compute
         | combine(nova_evac_kolla_files.monitor, {} if nova_evac_is_controller else nova_evac_kolla_files.remote) }}

- name: Link Pacemaker's tools
  ansible.builtin.shell:
    cmd: >-
      for tool in attrd_updater cibadmin crm_attribute crm_mon crm_node crm_resource stonith_admin;
      do ln -sf in-container /opt/nova-evac/tools/$tool || exit; done
    creates: /opt/nova-evac/tools/stonith_admin

# The gate has to know that guests may be running in this boot. The host is protected, so it opens at once.
- name: Pass the gate
  ansible.builtin.command:
    cmd: /usr/sbin/nova-evac gate --timeout 1m
    creates: /run/nova-evac/gate-opened.*

- name: Start the units
  ansible.builtin.systemd: {name: "{{ item }}", state: started}
  loop: "{{ ([] if nova_evac_is_controller else ['nova-evac-depart.service']) + ['nova-evac-announce-gate.timer'] }}"
  ignore_errors: "{{ ansible_check_mode }}"

# The unit stays inactive where it does not apply, so the module would report a change in every run.
- name: Have the kernel log its panics in the BMC
  ansible.builtin.command: systemctl --no-block start nova-evac-log-panics.service  # noqa: command-instead-of-module
  changed_when: false
