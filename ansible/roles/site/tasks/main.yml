---
- name: Look at the machine
  when: nova_evac_machine is not defined
  block:
    # First, because the roles' own facts have the same prefix.
    - name: Note the variables that have no effect
      ansible.builtin.set_fact:
        nova_evac_unknown: >-
          {{ hostvars[inventory_hostname].keys() | list | nova_evac.ha.unknown_variables(nova_evac_known_variables) }}
    # The report repeats this, but a run that fails has none. A misspelt variable may be why it fails.
    - name: Show the variables that have no effect
      ansible.builtin.debug: {msg: "{{ nova_evac_all_unknown }}"}
      vars:
        nova_evac_all_unknown: >-
          {{ ansible_play_batch | map('extract', hostvars) | map(attribute='nova_evac_unknown', default=[])
             | flatten | unique | list }}
      when: nova_evac_all_unknown | length > 0
      run_once: true
    - name: Read the machine's name and system
      ansible.builtin.setup:
        gather_subset: ["!all", "!min", platform, distribution]
    - name: Look for a controller's cluster
      ansible.builtin.stat:
        path: >-
          {{ '/etc/systemd/system/kolla-hacluster_pacemaker-container.service' if nova_evac_under_kolla
             else '/var/lib/pacemaker/cib/cib.xml' }}
        get_checksum: false
      register: nova_evac_cib
      when: nova_evac_is_controller
    # A role's defaults are not visible in hostvars.
    - name: Describe the machine to the others
      ansible.builtin.set_fact:
        nova_evac_machine:
          node: "{{ nova_evac_node | default(ansible_facts.nodename) }}"
          is_controller: "{{ nova_evac_is_controller }}"
          is_compute: "{{ nova_evac_is_compute }}"
          is_bare: "{{ nova_evac_is_controller and not nova_evac_cib.stat.exists }}"
          address: "{{ nova_evac_address }}"
          second_address: "{{ nova_evac_second_address }}"
          shared_disks: "{{ nova_evac_shared_disks }}"
