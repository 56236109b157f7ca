---
# A file, and no option: a gate that waits reads it again.
- name: Have the gate wait for the mount that the preflight has verified
  when: nova_evac_disks.gate_mounts[nova_evac_machine.node] != ''
  block:
    - name: Create the directory of the gate's file
      ansible.builtin.file: {path: /etc/nova-evac, state: directory, owner: root, mode: "0700"}
    - name: Name the mount
      ansible.builtin.copy:
        dest: /etc/nova-evac/gate-mounts
        content: |
          # nova-evac's gate lets nova-compute start only with this mount. The playbook install writes this file.
          {{ nova_evac_disks.gate_mounts[nova_evac_machine.node] }}
        mode: "0644"

- name: Have the gate of a host with Ceph wait for no mount
  ansible.builtin.file: {path: /etc/nova-evac/gate-mounts, state: absent}
  when: nova_evac_disks.gate_mounts[nova_evac_machine.node] == ''
