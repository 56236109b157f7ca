---
- name: Check Kolla's switches
  ansible.builtin.import_tasks: kolla_switches.yml

- name: Build the image
  nova_evac.ha.kolla_image:
    node: "{{ nova_evac_machine.node }}"
    engine: "{{ nova_evac_engine }}"
    base: "{{ nova_evac_kolla_image }}"
    image: "{{ nova_evac_image }}"
    force: "{{ nova_evac_reconfigure | bool }}"
    files: >-
      {{ {'Containerfile': lookup('template', 'kolla/Containerfile.j2'), 'sources.sh': lookup('file', 'sources.sh')}
         | combine({'site' ~ nova_evac_sources | splitext | last: lookup('file', nova_evac_sources)} if nova_evac_sources else {}) }}
  vars: {nova_evac_sources: "{{ nova_evac_local.nova_evac_kolla_sources }}"}
  register: nova_evac_built
  failed_when: false
  when:
    - nova_evac_is_controller and nova_evac_kolla_image is defined and nova_evac_containers.rc == 0
    - nova_evac_sources == '' or nova_evac_sources is file
  no_log: true

- name: Note whether this machine needs Kolla's role
  ansible.builtin.set_fact:
    nova_evac_role_needed: >-
      {{ nova_evac_reconfigure | bool or (not nova_evac_built.is_in_use | default(false) if nova_evac_is_controller
                                          else 'hacluster_pacemaker_remote' not in nova_evac_survey.containers) }}

- name: Have kolla-ansible read the inventory, and log in to the machines
  nova_evac.ha.kolla:
    step: try
    command: "{{ nova_evac_kolla_command }}"
    config: "{{ nova_evac_kolla_config | nova_evac.ha.local_path }}"
  register: nova_evac_kolla_trial
  when: nova_evac_needs_kolla_role
  run_once: true
