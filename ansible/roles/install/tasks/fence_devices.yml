---
- name: Create the fence devices that are missing
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + ['cibadmin', '--create', '--scope', 'resources', '--xml-pipe'] }}"
    stdin: "{{ lookup('template', 'fence-device.xml.j2') }}"
  loop: "{{ nova_evac_fenced | rejectattr('node', 'in', nova_evac_cluster.covered) }}"
  loop_control: {label: "{{ item.node }}"}
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
