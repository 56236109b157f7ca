---
# Changes no cluster, and stops only at its end, so that one run names every problem.
- name: Check the groups
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: whole_site}

- name: Look at the machines
  ansible.builtin.import_tasks: survey.yml

- name: Try the ports
  ansible.builtin.import_tasks: ports.yml

- name: Try Kolla
  ansible.builtin.include_tasks: kolla_trial.yml
  when: nova_evac_under_kolla

- name: Try the secrets and the fence devices
  ansible.builtin.include_tasks: trial.yml
  when: inventory_hostname == nova_evac_leader

- name: Collect the machine's problems
  ansible.builtin.set_fact:
    nova_evac_problems: >-
      {{ query('vars', 'nova_evac_built', 'nova_evac_switched', 'nova_evac_kolla_trial', 'nova_evac_asked',
               'nova_evac_trial', default={}) | nova_evac.ha.problems_in(nova_evac_machine.node) }}

- name: Judge the site
  run_once: true
  block:
    - name: Tell the errors from the warnings
      ansible.builtin.set_fact:
        nova_evac_verdict: >-
          {{ (nova_evac_site.problems + nova_evac_open_ports | nova_evac.ha.port_problems(nova_evac_blocked_ports)
              + ansible_play_hosts_all | map('extract', hostvars, 'nova_evac_problems') | flatten)
             | nova_evac.ha.verdict(nova_evac_site.is_installed) }}

    - name: Show the problems
      ansible.builtin.debug: {msg: "{{ nova_evac_lines }}"}
      vars:
        nova_evac_lines: "{{ nova_evac_verdict.errors + nova_evac_verdict.warnings }}"
      when: nova_evac_lines | length > 0

    - name: Stop before the cluster is changed
      ansible.builtin.fail:
        msg: >-
          No cluster was changed. Problems to correct: {{ nova_evac_verdict.errors | length }}, as listed above.
          The first is: {{ nova_evac_verdict.errors[0] }}
      when: nova_evac_verdict.errors | length > 0

    - name: Note what needs attention
      ansible.builtin.set_fact:
        nova_evac_warnings: >-
          {{ nova_evac_verdict.warnings + nova_evac_surveys | nova_evac.ha.nfs_warnings
             + hostvars[nova_evac_leader].nova_evac_trial.notes
               | default(['The fence devices were not tried: a dry run builds no image.']) }}
