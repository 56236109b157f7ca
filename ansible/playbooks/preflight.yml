---
- name: Find every problem that would stop the installation of nova-evac
  hosts: hacluster:hacluster-remote
  gather_facts: false
  become: true
  any_errors_fatal: true
  roles: [nova_evac.ha.site]
  tasks:
    - name: Run the preflight
      ansible.builtin.import_role: {name: nova_evac.ha.install, tasks_from: preflight}
    - name: Note the summary
      ansible.builtin.set_fact:
        nova_evac_headline: ["The preflight has passed on {{ ansible_play_hosts | length }} machines."]
        nova_evac_next_step: "Next: run the playbook nova_evac.ha.install."
      run_once: true

- name: Report
  ansible.builtin.import_playbook: common/report.yml
