---
# The role restarts corosync and Pacemaker on all controllers together. With fencing on, that has every compute host
# powered off. cluster.yml enables fencing again, also if the role fails.
- name: Disable fencing in a cluster that exists
  when: nova_evac_has_kolla_cluster
  block:
    - name: Read the cluster
      ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

    # Without fencing, the role can do no harm, and may be what brings a node back.
    - name: Require all nodes to be online
      ansible.builtin.assert:
        that: not nova_evac_cluster.fencing or nova_evac_absent | length == 0
        fail_msg: >-
          Not online: {{ nova_evac_absent | join(', ') }}. Kolla's role was not run, because fencing could not be
          enabled again afterwards. Bring these nodes back, or remove them from the cluster.
        quiet: true
      vars:
        # The role starts a controller that was fenced, and has been installed anew.
        nova_evac_absent: >-
          {{ nova_evac_cluster.nodes | difference(nova_evac_cluster.online) | difference(nova_evac_bare
             | map('extract', hostvars, ['nova_evac_machine', 'node']) | difference(nova_evac_cluster.unclean)) }}
      run_once: true

    - name: Confine the resources that exist
      ansible.builtin.import_tasks: confine.yml

    - name: Disable fencing
      ansible.builtin.command:
        argv: >-
          {{ nova_evac_prefix + ['crm_attribute', '--name', nova_evac_cluster.fencing_option, '--update', 'false'] }}
      when: nova_evac_cluster.fencing
      changed_when: true
      delegate_to: "{{ nova_evac_leader }}"
      run_once: true

    # The cluster will restart from these files.
    - name: Wait until every controller has stored that
      ansible.builtin.command:
        argv: >-
          {{ [nova_evac_engine, 'exec', '--env=CIB_file=/var/lib/pacemaker/cib/cib.xml', 'hacluster_pacemaker',
              'crm_attribute', '--name', nova_evac_cluster.fencing_option, '--query', '--quiet'] }}
      register: nova_evac_stored
      until: nova_evac_stored.stdout == 'false'
      retries: 12
      delay: 5
      changed_when: false
      ignore_errors: true
      when:
        - nova_evac_is_controller and nova_evac_cluster.fencing and not ansible_check_mode
        - "'hacluster_pacemaker' in nova_evac_containers.stdout_lines"

    - name: Stop if a controller could restart with fencing on
      ansible.builtin.fail:
        msg: >-
          After a minute, this controller has not written to its disk that fencing is off, so Kolla's role was not run.
          FENCING IS OFF, AND NO FAILED HOST IS EVACUATED. 'nova-evac setup --apply' enables it. Then check this
          controller's disk and Pacemaker's log.
      when: nova_evac_stored is failed

- name: Run kolla-ansible
  nova_evac.ha.kolla:
    step: run
    command: "{{ nova_evac_kolla_command }}"
    config: "{{ nova_evac_kolla_config | nova_evac.ha.local_path }}"
  register: nova_evac_kolla_run
  # Without a cluster, there is no fencing to enable again, and nothing to wait for.
  ignore_errors: "{{ nova_evac_has_kolla_cluster }}"
  run_once: true

- name: End the dry run
  ansible.builtin.meta: end_play
  when: ansible_check_mode
