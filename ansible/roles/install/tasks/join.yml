---
# Adds one controller to a running cluster. It has the hook and the secrets by now. Pacemaker fences a node that it knows
# and has never seen, so the others learn of it only just before it starts.
- name: Read the cluster
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

- name: Read corosync.conf
  ansible.builtin.slurp: {src: /etc/corosync/corosync.conf}
  register: nova_evac_conf
  when: nova_evac_is_controller and not nova_evac_is_joining

- name: Add the controller
  vars:
    nova_evac_new: "{{ hostvars[nova_evac_joining].nova_evac_machine }}"
    nova_evac_old_conf: "{{ hostvars[nova_evac_leader if nova_evac_is_joining else inventory_hostname].nova_evac_conf.content | b64decode }}"
    nova_evac_new_conf: >-
      {{ nova_evac_old_conf
         | nova_evac.ha.with_corosync_node(nova_evac_new.node, nova_evac_new.address, nova_evac_new.second_address) }}
    nova_evac_online: "{{ nova_evac_cluster.members | intersect(nova_evac_cluster.online) }}"
  when: nova_evac_is_controller
  block:
    # If the cluster still remembers it, it starts nothing on the new node (seen on Pacemaker 3.0.0).
    - name: Look for a former remote node of that name
      ansible.builtin.command:
        argv: [cibadmin, --query, --no-children, --xpath, "//node_state[@remote_node][@uname='{{ nova_evac_new.node }}']"]
      register: nova_evac_former
      failed_when: false
      changed_when: false
      check_mode: false
      when: inventory_hostname == nova_evac_leader
    - name: Require that the cluster can take it
      ansible.builtin.assert:
        that: item.holds | bool
        fail_msg: "{{ item.otherwise }}"
        quiet: true
      loop:
        - holds: "{{ nova_evac_former.rc | default(1) != 0 }}"
          otherwise: "{{ nova_evac_new.node }} has been a remote node. Give the controller another nova_evac_node."
        - holds: "{{ nova_evac_new.node not in nova_evac_cluster.unclean }}"
          otherwise: "The cluster has yet to fence the old {{ nova_evac_new.node }}. To see why: nova-evac status"
        - holds: >-
            {{ 2 * nova_evac_online | length > nova_evac_new_conf | nova_evac.ha.corosync_nodes | length
               or nova_evac_new_conf == nova_evac_old_conf }}
          otherwise: >-
            With one more node, the cluster would lose its quorum until that has started. Remove the dead controller
            first, with the playbook remove.
      loop_control: {label: "{{ item.holds }}"}
      when: inventory_hostname == nova_evac_leader
    - name: Write corosync.conf
      ansible.builtin.copy: {dest: /etc/corosync/corosync.conf, content: "{{ nova_evac_new_conf }}", mode: "0644"}
      when: inventory_hostname == nova_evac_joining or not nova_evac_is_joining
    - name: Have the cluster read it
      ansible.builtin.command: corosync-cfgtool -R
      changed_when: true
      when: inventory_hostname == nova_evac_leader
    - name: Start the controller
      ansible.builtin.systemd: {name: "{{ item }}", state: started, enabled: true}
      loop: [corosync, pacemaker]
      when: inventory_hostname == nova_evac_joining

- name: Wait until it has joined
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: online}
  vars: {nova_evac_wanted: ["{{ hostvars[nova_evac_joining].nova_evac_machine.node }}"]}
  when: not ansible_check_mode

- name: Note that it is a member
  ansible.builtin.set_fact:
    nova_evac_machine: "{{ nova_evac_machine | combine({'is_bare': false}) }}"
  when: inventory_hostname == nova_evac_joining and not ansible_check_mode
