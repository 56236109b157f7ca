---
# The preflight has reached every controller, and found no resource in any CIB, so no fence device either.
- name: Make the controller a new one
  when: nova_evac_is_controller and 'pacemaker' in nova_evac_debs
  block:
    - name: Stop the empty cluster
      ansible.builtin.systemd: {name: "{{ item }}", state: stopped}
      loop: [pacemaker, corosync]
    # Its nodes may have other names or numbers.
    - name: Set its CIB aside
      ansible.builtin.shell:
        cmd: mv cib/* "$(mktemp --directory cib.old.XXXX)"
        chdir: /var/lib/pacemaker
        removes: cib/cib.xml
    - name: Note that it has no cluster
      ansible.builtin.set_fact:
        nova_evac_machine: "{{ nova_evac_machine | combine({'is_bare': true}) }}"

- name: End a dry run without a cluster
  ansible.builtin.meta: end_play
  when: ansible_check_mode
