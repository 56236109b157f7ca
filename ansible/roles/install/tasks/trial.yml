---
# Runs on one controller. No secret is replaced before the new one has worked.

# One by one, so that a misspelt agent keeps no other from being tried. The trial names an agent that is missing.
- name: Install the fence agents on one controller
  ansible.builtin.apt: {name: "{{ item }}", update_cache: true, policy_rc_d: 101}
  environment: {NEEDRESTART_SUSPEND: "1"}
  loop: "{{ nova_evac_agents | nova_evac.ha.agent_packages(nova_evac_survey) if nova_evac_debs is defined else [] }}"
  ignore_errors: true  # noqa: ignore-errors
  when: not ansible_check_mode

# Without that file, the survey has found a problem.
- name: Ask the new program  # noqa: jinja[invalid]
  when: nova_evac_new_program is file
  vars:
    nova_evac_new_program: >-
      {{ nova_evac_local.nova_evac_program if nova_evac_under_kolla else
         ['nova-evac-common'] | nova_evac.ha.deb_files(nova_evac_local.nova_evac_dist, ansible_facts.architecture) | join }}
    nova_evac_copy: "{{ nova_evac_temporary.path }}/{{ nova_evac_new_program | basename }}"
    nova_evac_runnable: "{{ nova_evac_copy if nova_evac_under_kolla else nova_evac_temporary.path ~ '/usr/sbin/nova-evac' }}"
  block:
    # In the home directory, since /tmp may forbid programs.
    - name: Create a temporary directory
      ansible.builtin.tempfile: {state: directory, path: "~", prefix: .nova-evac-}
      register: nova_evac_temporary
      changed_when: false
      check_mode: false

    - name: Copy the new program there
      ansible.builtin.copy: {src: "{{ nova_evac_new_program }}", dest: "{{ nova_evac_copy }}", mode: "0700"}
      changed_when: false
      check_mode: false
      diff: false

    - name: Unpack it
      ansible.builtin.command:
        argv: [dpkg-deb, --extract, "{{ nova_evac_copy }}", "{{ nova_evac_temporary.path }}/"]
      changed_when: false
      failed_when: false  # the next tasks say that it does not run
      check_mode: false
      when: not nova_evac_under_kolla

    - name: Have it try the login, RabbitMQ, the parameters and the shared disks
      nova_evac.ha.program:
        file: "{{ nova_evac_runnable }}"
        node: "{{ nova_evac_machine.node }}"
        login: "{{ nova_evac_login }}"
        password: "{{ nova_evac_password }}"
        cacert: "{{ lookup('file', nova_evac_local.nova_evac_cacert) if nova_evac_cacert is defined else '' }}"
        transport_url: "{{ nova_evac_transport_url | default(omit) }}"
        parameters: "{{ nova_evac_parameters }}"
        shared_disks: "{{ nova_evac_shared_disks_by_node }}"
        refuse_masakari: "{{ not nova_evac_site.is_installed and not nova_evac_masakari_monitor_stopped | bool }}"
      register: nova_evac_asked
      failed_when: false
      when: nova_evac_local.nova_evac_cacert == '' or nova_evac_local.nova_evac_cacert is file

    - name: Have it try the fence devices  # noqa: args[module]
      nova_evac.ha.fencing:
        step: try
        program: "{{ nova_evac_runnable }}"
        machines: "{{ nova_evac_all_fencing }}"
        broken: "{{ nova_evac_broken_bmcs }}"
        confirmed: "{{ nova_evac_correct_fencing }}"
        prefix: "{{ nova_evac_prefix }}"
        agent_prefix: "{{ nova_evac_in_new_container if nova_evac_under_kolla and not nova_evac_built.is_in_use else [] }}"
        stored_cib: "{{ nova_evac_survey.stored_cib }}"
      vars:
        nova_evac_in_new_container: >-
          {{ [nova_evac_engine, 'run', '--rm', '--interactive', '--network=host']
             + nova_evac_kolla_volumes | map('regex_replace', '^', '--volume=') | list + [nova_evac_image] }}
      register: nova_evac_trial
      failed_when: false
      when: not nova_evac_under_kolla or nova_evac_built.exists | default(false)
      no_log: true
  always:
    - name: Remove the directory
      ansible.builtin.file: {path: "{{ nova_evac_temporary.path }}", state: absent}
      changed_when: false
      check_mode: false
      when: nova_evac_temporary.path is defined
