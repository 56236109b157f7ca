---
- name: Check the result
  run_once: true
  vars:
    nova_evac_found: "{{ (nova_evac_check.stdout | from_json).findings | nova_evac.ha.check_verdict }}"
  block:
    - name: Run nova-evac check
      ansible.builtin.command: /usr/sbin/nova-evac check --output json
      register: nova_evac_check
      failed_when: nova_evac_check.rc not in [0, 1, 6] or nova_evac_check.stdout == ''
      changed_when: false
      check_mode: false
      delegate_to: "{{ nova_evac_leader }}"

    - name: Fail if something is broken
      ansible.builtin.debug: {msg: "{{ nova_evac_found.errors + nova_evac_found.warnings + nova_evac_warnings }}"}
      failed_when: not ansible_check_mode
      when: nova_evac_found.errors | length > 0

    # Supervisors that have just started wait a doubt out before they report it. The headline says so meanwhile.
    - name: Ask how many hosts are protected
      ansible.builtin.command: /usr/sbin/nova-evac status
      register: nova_evac_status
      until: nova_evac_status.stdout | nova_evac.ha.has_verdict or ansible_check_mode or nova_evac_status.attempts > 36
      retries: 37
      delay: 5
      failed_when: false
      changed_when: false
      check_mode: false
      delegate_to: "{{ nova_evac_leader }}"

    - name: Ask for the causes
      ansible.builtin.command: /usr/sbin/nova-evac status --output json
      register: nova_evac_entries
      failed_when: false
      changed_when: false
      check_mode: false
      delegate_to: "{{ nova_evac_leader }}"

    - name: Note the summary
      ansible.builtin.set_fact:
        nova_evac_headline: "{{ nova_evac_status.stdout_lines[:1] }}"
        nova_evac_warnings: >-
          {{ nova_evac_entries.stdout | default('[]', true) | from_json
             | nova_evac.ha.status_causes((nova_evac_check.stdout | from_json).findings)
             + nova_evac_warnings + nova_evac_found.warnings
             + (nova_evac_setup.stdout | from_json).notes | select('search', 'not spared|--disarmed') | list
             + ([] if nova_evac_controllers == groups.hacluster else
             ['WARNING: run this playbook again when these are back, which may have old secrets: '
              ~ groups.hacluster | difference(nova_evac_controllers) | join(', ')]) }}
        nova_evac_next_step:
          - A pulled plug also kills the BMC. Without a PDU, instances stay down until you confirm the host off.
          - With a PDU, list and drill the outlet of each power supply, or a running host may be evacuated.
          - >-
            {{ "The site is DISARMED, and recovers no host. Next: watch 'nova-evac status', run 'nova-evac arm', and then a failover drill."
               if nova_evac_is_in_trial
               else 'Next: run a failover drill for each machine or fence device that is new.' if nova_evac_site.is_installed
               else 'Next: run a failover drill, as in docs/tutorial.md, and then the playbook nova_evac.ha.monitoring.' }}
