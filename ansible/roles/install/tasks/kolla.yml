---
# The program is mounted into Pacemaker's container, so that an upgrade of nova-evac needs no new container.
- name: Look for the containers
  ansible.builtin.command:
    argv: ["{{ nova_evac_engine }}", ps, --all, --format, "{{ '{{.Names}}' }}"]
  register: nova_evac_containers
  changed_when: false
  check_mode: false

- name: Refuse to run beside Masakari's host monitor
  ansible.builtin.assert:
    that: "'masakari_hostmonitor' not in nova_evac_containers.stdout_lines"
    fail_msg: Two services would evacuate the same host. Stop and remove the container masakari_hostmonitor first.
    quiet: true

- name: Copy the program
  ansible.builtin.copy: {src: "{{ nova_evac_program }}", dest: /opt/nova-evac/, mode: "0755"}
  register: nova_evac_installed

- name: Prepare the controllers
  ansible.builtin.include_tasks: kolla_controller.yml
  when: nova_evac_is_controller

- name: Keep Kolla's role out of ordinary runs
  delegate_to: localhost
  become: false
  run_once: true
  block:
    - name: Create globals.d  # noqa: risky-file-permissions
      ansible.builtin.file: {path: "{{ nova_evac_kolla_config }}/globals.d", state: directory}
    - name: Write nova-evac.yml
      ansible.builtin.template:
        {src: globals.yml.j2, dest: "{{ nova_evac_kolla_config }}/globals.d/nova-evac.yml", mode: "0644"}

- name: Note whether this machine needs Kolla's role
  ansible.builtin.set_fact:
    nova_evac_role_needed: >-
      {{ nova_evac_reconfigure | bool or (nova_evac_running.rc != 0 or nova_evac_running.stdout != nova_evac_built.stdout
         if nova_evac_is_controller else 'hacluster_pacemaker_remote' not in nova_evac_containers.stdout_lines) }}

- name: Run Kolla's role
  ansible.builtin.include_tasks: kolla_role.yml
  when: ansible_play_hosts | map('extract', hostvars, 'nova_evac_role_needed') | map('bool') is any

- name: End a dry run without the current program
  ansible.builtin.import_tasks: preview.yml
  vars: {nova_evac_needed: nova_evac_installed}
