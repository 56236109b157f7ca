---
# Each step looks at what is there, so a second run completes an interrupted one.
- name: Check the groups
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: whole_site}

- name: Read the cluster
  nova_evac.ha.cluster_info: &about_the_node
    prefix: "{{ nova_evac_prefix }}"
    node: "{{ nova_evac_remove }}"
  register: nova_evac_cluster
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Require that the node may go
  ansible.builtin.assert:
    that: item.holds | bool
    fail_msg: "Nothing was changed. {{ item.otherwise }}"
    quiet: true
  vars:
    nova_evac_is_member: "{{ nova_evac_remove in nova_evac_cluster.members }}"
  loop:
    - holds: "{{ nova_evac_remove in nova_evac_cluster.nodes or nova_evac_cluster.remove_node_devices | length > 0 }}"
      otherwise: "The cluster has no node {{ nova_evac_remove }}, but {{ nova_evac_cluster.nodes | join(', ') }}."
    - holds: "{{ nova_evac_cluster.online | length > 0 and nova_evac_cluster.fencing }}"
      otherwise: The cluster has no quorum, or its fencing is off.
    - holds: "{{ nova_evac_remove not in nova_evac_cluster.unclean }}"
      otherwise: "The cluster has yet to fence {{ nova_evac_remove }}. To see why: nova-evac status"
    - holds: "{{ not nova_evac_cluster.has_record }}"
      otherwise: >-
        {{ nova_evac_remove }} has a record. If it will never boot again, wait until it is evacuated, and run:
        nova-evac forget {{ nova_evac_remove }}
    - holds: "{{ not nova_evac_is_member or nova_evac_remove not in nova_evac_cluster.online }}"
      otherwise: "The controller {{ nova_evac_remove }} is online. Shut it down first."
    - holds: "{{ not nova_evac_is_member or not nova_evac_under_kolla }}"
      otherwise: Under Kolla, a controller can only be replaced by one with the same name and address.
  loop_control: {label: "{{ item.holds }}"}
  run_once: true

- name: Require the host to be empty, and keep it so
  nova_evac.ha.nova: {login: "{{ nova_evac_login }}", retire: "{{ nova_evac_remove }}"}
  register: nova_evac_retired
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Require access to a host whose nova-compute runs
  ansible.builtin.assert:
    that: not nova_evac_retired.is_up or nova_evac_remove in nova_evac_machines | map(attribute='node')
    fail_msg: nova-compute runs on {{ nova_evac_remove }}, so the playbook needs that host, to stop it. It is disabled now.
    quiet: true
  run_once: true

- name: Remove a controller from corosync
  when: nova_evac_is_controller and not nova_evac_machine.is_bare and nova_evac_remove in nova_evac_cluster.members
  block:
    - name: Read corosync.conf
      ansible.builtin.slurp: {src: /etc/corosync/corosync.conf}
      register: nova_evac_conf
    - name: Write corosync.conf
      ansible.builtin.copy:
        dest: /etc/corosync/corosync.conf
        content: "{{ nova_evac_conf.content | b64decode | nova_evac.ha.without_corosync_node(nova_evac_remove) }}"
        mode: "0644"
    - name: Have the cluster read it
      ansible.builtin.command: corosync-cfgtool -R
      changed_when: true
      when: inventory_hostname == nova_evac_leader

# Before the host's services stop: Pacemaker fences a remote node that it cannot reach.
- name: Remove the node from Pacemaker
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + item }}"
  loop: "{{ nova_evac_cluster.remove_node }}"
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Stop its services for good
  ansible.builtin.systemd: {name: "{{ item }}", state: stopped, enabled: false}
  loop: >-
    {{ ['kolla-nova_compute-container', 'kolla-hacluster_pacemaker_remote-container'] if nova_evac_under_kolla
       else ['nova-compute', 'pacemaker_remote'] }}
  when: nova_evac_machine.node == nova_evac_remove and not nova_evac_is_controller

- name: Stop its instance monitor for good
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: no_instance_monitor}
  when: nova_evac_machine.node == nova_evac_remove and not nova_evac_is_controller

# setup keeps the fencing of a host that Nova still has.
- name: Delete its service in Nova
  nova_evac.ha.nova: {login: "{{ nova_evac_login }}", delete: "{{ nova_evac_remove }}"}
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Remove the host from the hook
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: setup}
  vars: {nova_evac_options: [], nova_evac_set: {}}
  when: not ansible_check_mode

- name: Read what is left
  nova_evac.ha.cluster_info: *about_the_node
  register: nova_evac_cluster
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Delete its ACLs, fence devices and levels
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + item }}"
  loop: "{{ nova_evac_cluster.remove_node_acls + nova_evac_cluster.remove_node_devices }}"
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Find their passwords
  ansible.builtin.find:
    paths: /etc/nova-evac/fencing
    patterns: '{{ nova_evac_remove | regex_escape }}-[0-9]+-[0-9]+-[a-z_]+$'
    use_regex: true
  register: nova_evac_scripts
  when: nova_evac_is_controller

- name: Delete their passwords
  ansible.builtin.file: {path: "{{ item }}", state: absent}
  loop: "{{ nova_evac_scripts.files | default([]) | map(attribute='path') | list }}"

- name: Say what is left to do
  ansible.builtin.set_fact:
    nova_evac_warnings: ["Take {{ nova_evac_remove }} out of the inventory, or the playbook install adds it again."]
  run_once: true
