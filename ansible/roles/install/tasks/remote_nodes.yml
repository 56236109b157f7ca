---
# Pacemaker fences a new remote node that it cannot connect to. So cluster.yml gives the host its fence device only
# once it is online.
- name: Start pacemaker_remote on a new host
  ansible.builtin.systemd: {name: pacemaker_remote, state: restarted, enabled: true}
  when: nova_evac_is_new_host

- name: Require every controller to reach it
  ansible.builtin.wait_for:
    host: "{{ item.address }}"
    port: 3121
    timeout: 30
    msg: >-
      After 30 seconds, {{ nova_evac_machine.node }} still cannot reach TCP port 3121 of {{ item.node }}. Check the firewall,
      and on that host: systemctl status pacemaker_remote
  loop: "{{ nova_evac_computes | rejectattr('node', 'in', nova_evac_cluster.nodes) }}"
  loop_control: {label: "{{ item.node }}"}
  when: nova_evac_is_controller and not ansible_check_mode

# Pacemaker starts no resource while it has no fence device at all.
- name: Create the controllers' fence devices
  ansible.builtin.import_tasks: fence_devices.yml
  vars: {nova_evac_step: configure, nova_evac_fenced: "{{ nova_evac_controllers }}"}
  when: not nova_evac_cluster.has_fence_device

- name: Confine the resources that exist
  ansible.builtin.import_tasks: confine.yml

- name: Create the remote nodes
  ansible.builtin.command:
    cmd: cibadmin --create --scope resources --xml-pipe
    stdin: "{{ lookup('template', 'remote-node.xml.j2') }}"
  loop: "{{ nova_evac_computes | rejectattr('node', 'in', nova_evac_cluster.nodes) }}"
  loop_control: {label: "{{ item.node }}"}
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: End a dry run with new hosts
  ansible.builtin.meta: end_play
  when: ansible_check_mode
