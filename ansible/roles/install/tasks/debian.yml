---
# No key of a cluster is ever replaced, and no running node is restarted. Only a new controller changes corosync.conf.
- name: Require Debian's packages
  ansible.builtin.assert:
    that: ansible_facts.os_family == 'Debian'
    fail_msg: Without Kolla, the playbooks need apt. Follow docs/installing.md instead.
    quiet: true

- name: List the packages
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: debs}

# The two packages conflict, so apt would remove the one that runs.
- name: Refuse a machine that has the other role in a cluster
  ansible.builtin.assert:
    that: "('pacemaker-remote' if nova_evac_is_controller else 'pacemaker') not in nova_evac_debs"
    fail_msg: A controller must not have the package pacemaker-remote, and any other compute host not pacemaker.
    quiet: true

- name: Look for corosync.conf
  ansible.builtin.stat: {path: /etc/corosync/corosync.conf}
  register: nova_evac_found
  when: inventory_hostname in nova_evac_bare

# Before the package, whose own file would start a one-node cluster.
- name: Prepare corosync on a new controller
  when: inventory_hostname in nova_evac_bare
  block:
    - name: Refuse another corosync.conf
      ansible.builtin.assert:
        that: >-
          not nova_evac_found.stat.exists or nova_evac_is_joining
          or nova_evac_found.stat.checksum == lookup('template', 'corosync.conf.j2') | hash('sha1')
        fail_msg: This controller has no cluster, and a corosync.conf that differs from the inventory's. Remove that file.
        quiet: true
    - name: Create /etc/corosync
      ansible.builtin.file: {path: /etc/corosync, state: directory, mode: "0755"}
    - name: Write corosync.conf
      ansible.builtin.template: {src: corosync.conf.j2, dest: /etc/corosync/corosync.conf, mode: "0644", force: false}

- name: Compare the second link with the inventory
  when: nova_evac_is_controller and nova_evac_second_addresses | length > 0 and not nova_evac_machine.is_bare
  block:
    - name: Read corosync.conf
      ansible.builtin.slurp: {src: /etc/corosync/corosync.conf}
      register: nova_evac_conf
    - name: Warn at the end
      ansible.builtin.set_fact:
        nova_evac_unknown: >-
          {{ nova_evac_unknown + ['WARNING: nova_evac_second_address of ' ~ inventory_hostname ~ ' has no effect. '
                                  ~ 'The playbook changes no link of a cluster that exists.'] }}
      when: nova_evac_second_address not in (nova_evac_conf.content | b64decode).split()

- name: Read the cluster, if it runs
  nova_evac.ha.cluster_info:
  register: nova_evac_existing
  failed_when: false
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Refuse a controller that has a cluster of its own
  ansible.builtin.assert:
    that: nova_evac_machine.node in nova_evac_existing.members
    fail_msg: >-
      This controller is not in the cluster of {{ nova_evac_existing.members | join(', ') }}. If it has Debian's
      one-node cluster, purge corosync and pacemaker, and empty /var/lib/pacemaker/cib. If it has another name there,
      set nova_evac_node.
    quiet: true
  when: nova_evac_is_controller and not nova_evac_machine.is_bare and nova_evac_existing.online | default([]) | length > 0

- name: Share corosync's key
  ansible.builtin.include_tasks: key.yml
  vars: {nova_evac_key: /etc/corosync/authkey, nova_evac_key_group: root, nova_evac_key_mode: "0400"}
  when: nova_evac_is_controller and nova_evac_bare | length > 0

# Before the package, which would generate a different key on each machine.
- name: Share the key of the remote nodes
  ansible.builtin.include_tasks: key.yml
  vars: {nova_evac_key: /etc/pacemaker/authkey, nova_evac_key_group: haclient, nova_evac_key_mode: "0640"}

- name: Look for the fence agents
  ansible.builtin.stat: {path: "/usr/sbin/{{ item }}", get_checksum: false}
  loop: "{{ nova_evac_agents if nova_evac_is_controller else [] }}"
  register: nova_evac_agent_files

- name: Install the cluster software that is missing
  ansible.builtin.apt:
    name: "{{ nova_evac_missing }}"
    update_cache: "{{ not ansible_check_mode }}"
    policy_rc_d: 101  # no service starts or restarts
  environment: {NEEDRESTART_SUSPEND: "1"}
  vars:
    nova_evac_lacking_agents: "{{ nova_evac_agent_files.results | rejectattr('stat.exists') | map(attribute='item') | list }}"
    # Debian 13 has a package for each agent. Ubuntu has two, and older releases of Debian one.
    nova_evac_agent_packages: >-
      {{ [] if nova_evac_lacking_agents | length == 0
         else ['fence-agents-base'] + ['fence-agents-extra'] * (nova_evac_lacking_agents != ['fence_ipmilan'])
           if ansible_facts.distribution == 'Ubuntu'
         else ['fence-agents'] if ansible_facts.distribution_release in ['bullseye', 'bookworm']
         else nova_evac_lacking_agents | map('replace', 'fence_', 'fence-agents-') | map('replace', '_', '-') | list }}
    # The manual's commands use crmsh.
    nova_evac_missing: >-
      {{ (['pacemaker-cli-utils'] + (['pacemaker', 'corosync', 'crmsh'] + nova_evac_agent_packages
          + ['ipmitool'] * ('fence_ipmilan' in nova_evac_agents) if nova_evac_is_controller
         else ['pacemaker-remote'])) | difference(nova_evac_debs.keys() | list) }}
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

- name: Add the new compute hosts
  ansible.builtin.include_tasks: remote_nodes.yml
  when: nova_evac_computes | map(attribute='node') | difference(nova_evac_cluster.nodes) | length > 0
