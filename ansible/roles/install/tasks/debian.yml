---
# No key of a cluster is ever replaced. In a cluster with resources, no running node is restarted, and only a new
# controller changes corosync.conf.
- name: Take down an empty cluster that an earlier inventory has left
  ansible.builtin.include_tasks: start_anew.yml
  when: nova_evac_site.starts_anew

# Before the package, whose own file would start a one-node cluster.
- name: Prepare corosync on a new controller
  when: inventory_hostname in nova_evac_bare
  block:
    - name: Create /etc/corosync
      ansible.builtin.file: {path: /etc/corosync, state: directory, mode: "0755"}
    - name: Write corosync.conf
      ansible.builtin.template:
        {src: corosync.conf.j2, dest: /etc/corosync/corosync.conf, mode: "0644", force: "{{ nova_evac_site.starts_anew }}"}

- name: Warn of a second link that the cluster lacks
  ansible.builtin.set_fact:
    nova_evac_unknown: >-
      {{ nova_evac_unknown + ['WARNING: nova_evac_second_address of ' ~ inventory_hostname ~ ' has no effect. '
                              ~ 'The playbook changes no link of a cluster that exists.'] }}
  when:
    - nova_evac_is_controller and not nova_evac_machine.is_bare
    - nova_evac_second_address not in nova_evac_survey.corosync_conf.split() + ['']

- name: Share corosync's key
  ansible.builtin.include_tasks: key.yml
  vars: {nova_evac_key: /etc/corosync/authkey, nova_evac_key_group: root, nova_evac_key_mode: "0400"}
  when: nova_evac_is_controller and nova_evac_bare | length > 0

# Before the package, which would generate a different key on each machine.
- name: Share the key of the remote nodes
  ansible.builtin.include_tasks: key.yml
  vars: {nova_evac_key: /etc/pacemaker/authkey, nova_evac_key_group: haclient, nova_evac_key_mode: "0640"}

# ansible-lint cannot load the collection's filters in vars.
- name: Install the cluster software that is missing  # noqa: jinja[invalid]
  ansible.builtin.apt:
    name: "{{ nova_evac_missing }}"
    update_cache: "{{ not ansible_check_mode }}"
    policy_rc_d: 101  # no service starts or restarts
  environment: {NEEDRESTART_SUSPEND: "1"}
  vars:
    # The manual's commands use crmsh.
    nova_evac_missing: >-
      {{ (['pacemaker-cli-utils']
          + (['pacemaker', 'corosync', 'crmsh'] + nova_evac_agents | nova_evac.ha.agent_packages(nova_evac_survey)
             if nova_evac_is_controller else ['pacemaker-remote'])) | difference(nova_evac_debs.keys() | list) }}
  when: nova_evac_missing | length > 0
  register: nova_evac_software

- name: End a dry run on bare machines
  ansible.builtin.import_tasks: preview.yml
  vars: {nova_evac_needed: nova_evac_software}

# Before a new controller starts: without the hook, it could not fence a compute host.
- name: Install the controllers' packages
  ansible.builtin.include_tasks: packages.yml
  vars: {nova_evac_package: nova-evac}
  when: nova_evac_is_controller

- name: End a dry run without the current program
  ansible.builtin.import_tasks: preview.yml
  vars: {nova_evac_needed: nova_evac_installed}

- name: Start a new cluster
  ansible.builtin.systemd: {name: "{{ item }}", state: started, enabled: true}
  loop: [corosync, pacemaker]
  when: nova_evac_is_controller and not nova_evac_has_cluster

- name: Add each new controller
  ansible.builtin.include_tasks: join.yml
  loop: "{{ nova_evac_bare if nova_evac_has_cluster else [] }}"
  loop_control: {loop_var: nova_evac_joining}

- name: Wait for the controllers
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: online}
  vars: {nova_evac_wanted: "{{ nova_evac_controller_nodes }}"}

# Before the first resource, after which a second run could not tell who has built the cluster.
- name: Set the defaults of a new cluster
  ansible.builtin.import_tasks: new_cluster.yml

- name: Add the new compute hosts
  ansible.builtin.include_tasks: remote_nodes.yml
  when: nova_evac_computes | map(attribute='node') | difference(nova_evac_cluster.nodes) | length > 0
