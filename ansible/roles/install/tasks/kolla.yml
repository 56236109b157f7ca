---
# The program is mounted into Pacemaker's container, so that an upgrade of nova-evac needs no new container.
- name: Copy the program
  ansible.builtin.copy: {src: "{{ nova_evac_local.nova_evac_program }}", dest: /opt/nova-evac/, mode: "0755"}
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
      ansible.builtin.file: {path: "{{ nova_evac_kolla_directory }}/globals.d", state: directory}
    - name: Write nova-evac.yml
      ansible.builtin.template:
        {src: globals.yml.j2, dest: "{{ nova_evac_kolla_directory }}/globals.d/nova-evac.yml", mode: "0644"}

# The role creates resources. If the run ends after that, only this file tells the next one who has built the cluster.
- name: Note that the cluster is new
  ansible.builtin.copy:
    dest: /etc/nova-evac/new-cluster
    content: "The playbook nova_evac.ha.install is building this cluster, and has yet to set its defaults.\n"
    mode: "0600"
  when: nova_evac_is_controller and nova_evac_site.builds_cluster

- name: Run Kolla's role
  ansible.builtin.include_tasks: kolla_role.yml
  when: nova_evac_needs_kolla_role

- name: End a dry run without the current program
  ansible.builtin.import_tasks: preview.yml
  vars: {nova_evac_needed: nova_evac_installed}
