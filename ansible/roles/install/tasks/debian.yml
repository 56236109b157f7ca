---
# No file of a cluster is ever replaced, and no running node is restarted.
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
    fail_msg: A controller must not have the package pacemaker-remote, and a compute host not pacemaker.
    quiet: true

- name: Look for a cluster
  ansible.builtin.stat: {path: "{{ item }}"}
  loop: [/etc/corosync/corosync.conf, /var/lib/pacemaker/cib/cib.xml]
  register: nova_evac_found
  when: nova_evac_is_controller

- name: Note what is there
  ansible.builtin.set_fact:
    nova_evac_corosync: >-
      {{ 'none' if not nova_evac_found.results[0].stat.exists else 'ours' if
         nova_evac_found.results[0].stat.checksum == lookup('template', 'corosync.conf.j2') | hash('sha1') else 'other' }}
    nova_evac_has_cib: "{{ nova_evac_found.results[1].stat.exists }}"
  when: nova_evac_is_controller

- name: Refuse to add a controller to an existing cluster
  ansible.builtin.assert:
    that: "'other' not in nova_evac_kinds or 'none' not in nova_evac_kinds"
    fail_msg: >-
      Some controllers have no corosync.conf, and others have one that differs from the inventory's. Add the new
      controllers to that cluster yourself. If it is Debian's one-node cluster, purge corosync and pacemaker.
    quiet: true
  vars:
    nova_evac_kinds: "{{ nova_evac_controllers | map('extract', hostvars, 'nova_evac_corosync') | list }}"
  run_once: true

# Before the package, whose own file would look like an existing cluster after an interruption.
- name: Configure corosync on a new controller
  when: nova_evac_is_controller and nova_evac_corosync == 'none'
  block:
    - name: Create /etc/corosync
      ansible.builtin.file: {path: /etc/corosync, state: directory, mode: "0755"}
    - name: Write corosync.conf
      ansible.builtin.template: {src: corosync.conf.j2, dest: /etc/corosync/corosync.conf, mode: "0644", force: false}

- name: Share corosync's key
  ansible.builtin.include_tasks: key.yml
  vars: {nova_evac_key: /etc/corosync/authkey, nova_evac_key_group: root, nova_evac_key_mode: "0400"}
  when: nova_evac_is_controller and nova_evac_corosync != 'other'

# Before the package, which would generate a different key on each machine.
- name: Share the key of the remote nodes
  ansible.builtin.include_tasks: key.yml
  vars: {nova_evac_key: /etc/pacemaker/authkey, nova_evac_key_group: haclient, nova_evac_key_mode: "0640"}

- name: Install the cluster software that is missing
  ansible.builtin.apt:
    name: "{{ nova_evac_missing }}"
    update_cache: "{{ not ansible_check_mode }}"
    policy_rc_d: 101  # no service starts or restarts
  environment: {NEEDRESTART_SUSPEND: "1"}
  vars:
    nova_evac_ipmi: >-
      {{ [] if nova_evac_bmcs | length == 0 or 'fence-agents' in nova_evac_debs else
         ['ipmitool', 'fence-agents' if ansible_facts.distribution_release == 'bookworm' else 'fence-agents-ipmilan'] }}
    nova_evac_missing: >-
      {{ (['pacemaker-cli-utils'] + (['pacemaker', 'corosync'] + nova_evac_ipmi if nova_evac_is_controller
         else ['pacemaker-remote'])) | difference(nova_evac_debs.keys() | list) }}
  when: nova_evac_missing | length > 0
  register: nova_evac_software

- name: End a dry run on bare machines
  ansible.builtin.import_tasks: preview.yml
  vars: {nova_evac_needed: nova_evac_software}

- name: Start a new controller
  ansible.builtin.systemd: {name: "{{ item }}", state: started, enabled: true}
  loop: [corosync, pacemaker]
  when: nova_evac_is_controller and nova_evac_corosync != 'other' and not nova_evac_has_cib

- name: Install the controllers' packages
  ansible.builtin.include_tasks: packages.yml
  vars: {nova_evac_package: nova-evac}
  when: nova_evac_is_controller

- name: End a dry run without the current program
  ansible.builtin.import_tasks: preview.yml
  vars: {nova_evac_needed: nova_evac_installed}

- name: Wait for the controllers
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: online}
  vars: {nova_evac_wanted: "{{ nova_evac_controller_nodes }}"}

- name: Add the new compute hosts
  ansible.builtin.include_tasks: remote_nodes.yml
  when: nova_evac_computes | map(attribute='node') | difference(nova_evac_cluster.nodes) | length > 0
