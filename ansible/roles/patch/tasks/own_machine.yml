---
# Names and addresses do not tell: Ansible may run in a container, and reach its own machine by SSH.
- name: Read the host's boot ID and namespace of processes
  ansible.builtin.command:
    argv: [sh, -c, "{{ nova_evac_identify }}"]
  register: nova_evac_identity
  changed_when: false
  check_mode: false

- name: Refuse the machine that runs Ansible
  ansible.builtin.fail:
    msg: >-
      Ansible runs on {{ inventory_hostname }}, so its reboot would end the playbook. Run the playbook on another machine,
      or leave this one out: --limit '!{{ inventory_hostname }}'
  vars:
    nova_evac_own: "{{ lookup('pipe', '(' ~ nova_evac_identify ~ ') 2>/dev/null || true').split() }}"
  when:
    - nova_evac_identity.stdout_lines[0] in nova_evac_own
    - nova_evac_identity.stdout_lines[1] in nova_evac_own + [nova_evac_first_namespace]
