---
- name: Name this maintenance
  ansible.builtin.set_fact:
    nova_evac_mark: "nova-evac-patch-{{ nova_evac_machine.node }}-{{ now(utc=true, fmt='%Y%m%d%H%M%S') }}"

- name: Work on the host
  block:
    # The host is protected meanwhile, so this needs no time limit.
    - name: Migrate the instances away
      nova_evac.ha.nova: &drain
        drain: "{{ nova_evac_machine.node }}"
        allow_down: "{{ nova_evac_patch_allow_down }}"
        copy_local_disks: "{{ nova_evac_patch_copy_local_disks }}"
        timeout: "{{ nova_evac_patch_timeout | default(omit) }}"
      register: nova_evac_moved_away
      when: nova_evac_patch_migrate | bool
      delegate_to: "{{ nova_evac_leader }}"

    # A maintenance pages nobody, and keeps the guests off. So it has to end even if the playbook is interrupted.
    - name: Set a time limit for the maintenance
      ansible.builtin.command:
        argv: "{{ ['systemd-run', '--collect', '--unit', nova_evac_mark, '--on-active', nova_evac_limit] + nova_evac_end }}"
      changed_when: true
      delegate_to: "{{ nova_evac_leader }}"

    - name: Begin the maintenance
      ansible.builtin.command:
        argv: [/usr/sbin/nova-evac, maintenance, --reason, "{{ nova_evac_mark }}", "{{ nova_evac_machine.node }}"]
      changed_when: true
      delegate_to: "{{ nova_evac_leader }}"

    # A user may have started an instance since the drain.
    - name: Require that the host is still empty
      nova_evac.ha.nova: *drain
      check_mode: true
      register: nova_evac_drained
      changed_when: false
      failed_when: not nova_evac_drained.is_empty | default(false)
      when: nova_evac_patch_migrate | bool and not ansible_check_mode
      delegate_to: "{{ nova_evac_leader }}"

    - name: Run your tasks, and reboot
      ansible.builtin.import_tasks: reboot.yml

  # After a failure, too: nova-evac then treats the host as one that has shut down, and pages if instances are down.
  always:
    - name: End the maintenance
      ansible.builtin.command:
        argv: "{{ nova_evac_end }}"
      changed_when: true
      delegate_to: "{{ nova_evac_leader }}"

    - name: Remove the time limit
      ansible.builtin.command:  # noqa: command-instead-of-module
        argv: [systemctl, stop, "{{ nova_evac_mark }}.timer"]
      register: nova_evac_timer
      failed_when: nova_evac_timer.rc not in [0, 5]  # 5: there is none
      changed_when: nova_evac_timer.rc == 0
      delegate_to: "{{ nova_evac_leader }}"

    # If the drain has failed, no maintenance began, so nothing above has enabled the host.
    - name: Enable the host in Nova
      nova_evac.ha.nova:
        login: "{{ nova_evac_login }}"
        enable: "{{ nova_evac_machine.node }}"
      when: nova_evac_patch_migrate | bool
      delegate_to: "{{ nova_evac_leader }}"
