---
- name: List the packages
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: debs}
  when: not nova_evac_under_kolla and ansible_facts.os_family == 'Debian'

- name: List the containers
  ansible.builtin.command:
    argv: ["{{ nova_evac_engine }}", ps, --all, --format, "{{ '{{.Names}}' }}"]
  register: nova_evac_containers
  failed_when: false
  changed_when: false
  check_mode: false
  when: nova_evac_under_kolla

- name: Read the machine
  nova_evac.ha.machine_info:
    is_controller: "{{ nova_evac_is_controller }}"
    engine: "{{ nova_evac_engine }}"
    prefix: "{{ nova_evac_prefix }}"
    names: "{{ nova_evac_names if nova_evac_is_controller else [] }}"
  vars:
    nova_evac_names: "{{ nova_evac_machines | map(attribute='address') | list + nova_evac_second_addresses }}"
  register: nova_evac_info

- name: Note its facts
  ansible.builtin.set_fact:
    nova_evac_survey: "{{ nova_evac_machine | combine(nova_evac_info.machine, nova_evac_system) }}"
  vars:
    nova_evac_system:
      os_family: "{{ ansible_facts.os_family }}"
      distribution: "{{ ansible_facts.distribution }}"
      release: "{{ ansible_facts.distribution_release }}"
      architecture: "{{ ansible_facts.architecture }}"
      dist: "{{ nova_evac_local.nova_evac_dist }}"
      debs: "{{ nova_evac_debs | default({}) }}"
      containers: "{{ nova_evac_containers.stdout_lines | default([]) }}"
      engine_error: >-
        {{ nova_evac_containers.stderr | default(nova_evac_containers.msg, true) if nova_evac_containers.rc | default(0) else '' }}

# Only the controllers use the BMCs, so an inventory may give the password to them alone.
- name: Describe its fence devices
  ansible.builtin.set_fact:
    nova_evac_fencing:
      node: "{{ nova_evac_machine.node }}"
      uuid: "{{ nova_evac_survey.uuid }}"
      bmc: >-
        {{ {'agent': nova_evac_bmc_agent, 'ip': nova_evac_bmc, 'ipport': nova_evac_bmc_port,
            'username': nova_evac_bmc_username,
            'password': nova_evac_bmc_password if nova_evac_bmc_password is defined
                        else hostvars[nova_evac_leader].nova_evac_bmc_password | default('')}
           | combine(nova_evac_bmc_options) }}
      levels: "{{ nova_evac_fence_levels }}"
  no_log: true

- name: Look for controllers that are left out, but online
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}
  when: nova_evac_controllers != groups.hacluster

- name: Judge the machines and the inventory
  ansible.builtin.set_fact:
    nova_evac_site: "{{ nova_evac_surveys | nova_evac.ha.judge_site(nova_evac_settings) }}"
  vars:
    nova_evac_settings:
      engine: "{{ nova_evac_engine }}"
      kolla_image: "{{ nova_evac_kolla_image | default('') }}"
      reconfigure: "{{ nova_evac_reconfigure | bool }}"
      parameters: "{{ nova_evac_parameters }}"
      files: "{{ nova_evac_local }}"
      leader: "{{ hostvars[nova_evac_leader].nova_evac_machine.node }}"
      has_all_controllers: "{{ nova_evac_controllers == groups.hacluster }}"
      online_members: "{{ nova_evac_cluster.members | default([]) | intersect(nova_evac_cluster.online | default([])) }}"
      corosync_conf: "{{ lookup('template', 'corosync.conf.j2') }}"
  run_once: true
