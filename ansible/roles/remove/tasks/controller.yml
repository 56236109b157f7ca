---
# nova-evac setup removes no member of the cluster, because it cannot write the controllers' corosync.conf.
- name: Remove the controller from corosync
  when: nova_evac_is_controller and not nova_evac_machine.is_bare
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

- name: Remove the controller from Pacemaker
  ansible.builtin.command:
    argv: [crm_node, --force, --remove, "{{ nova_evac_remove }}"]
  changed_when: true
  when: inventory_hostname == nova_evac_leader
