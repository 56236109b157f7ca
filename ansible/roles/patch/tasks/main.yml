---
# This also refuses a host that is in someone's maintenance, and a second reboot while an earlier host is not back.
- name: Require protection
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: protected}

- name: Require the other controllers to be well
  ansible.builtin.include_tasks: controllers.yml
  when: nova_evac_is_controller

- name: Run your checks for every host, before the maintenance
  ansible.builtin.include_tasks: "{{ nova_evac_patch_host_checks }}"
  when: nova_evac_patch_host_checks is defined

- name: Name this maintenance
  ansible.builtin.set_fact:
    nova_evac_mark: "nova-evac-patch-{{ nova_evac_machine.node }}-{{ now(utc=true, fmt='%Y%m%d%H%M%S') }}"

- name: Work on the host
  block:
    - name: Migrate the instances away
      nova_evac.ha.nova:
        login: "{{ nova_evac_login }}"
        drain: "{{ nova_evac_machine.node }}"
        timeout: "{{ nova_evac_patch_timeout }}"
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

    - name: Run your tasks
      ansible.builtin.include_tasks: "{{ nova_evac_patch_tasks }}"
      when: nova_evac_patch_tasks is defined

    - name: Reboot
      ansible.builtin.reboot:
        reboot_timeout: "{{ nova_evac_patch_timeout }}"
        # Unlike the kernel's boot ID, this also changes at the reboot of a machine that is a container.
        boot_time_command: systemctl show --property UserspaceTimestamp

    - name: Wait for pacemaker_remote
      ansible.builtin.wait_for: {port: 3121, timeout: "{{ nova_evac_timeout }}"}
      when: not ansible_check_mode and not nova_evac_is_controller
    - name: Wait for Pacemaker
      ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: online}
      vars: {nova_evac_wanted: ["{{ nova_evac_machine.node }}"]}
      when: nova_evac_is_controller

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

    - name: Enable the host in Nova
      nova_evac.ha.nova:
        login: "{{ nova_evac_login }}"
        enable: "{{ nova_evac_machine.node }}"
      when: nova_evac_patch_migrate | bool
      delegate_to: "{{ nova_evac_leader }}"

- name: Wait until the host and its guests are back
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: protected}

- name: Wait until the controller's services are back
  ansible.builtin.include_tasks: controllers.yml
  when: nova_evac_is_controller

- name: Run your checks for every host, after the maintenance
  ansible.builtin.include_tasks: "{{ nova_evac_patch_host_checks }}"
  when: nova_evac_patch_host_checks is defined
