---
# A controller has a node of the broker and of the database. The others must be able to do without it.
- name: Read the cluster
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

- name: Note the controllers
  ansible.builtin.set_fact: {nova_evac_members: "{{ nova_evac_cluster.members }}"}

- name: Require a majority without this controller
  ansible.builtin.assert:
    that: nova_evac_members | length >= 3
    fail_msg: The cluster has fewer than three controllers, and could not recover a host during this reboot.
    quiet: true
  when: not nova_evac_is_compute

- name: Wait for all controllers
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: online}
  vars: {nova_evac_wanted: "{{ nova_evac_members }}"}

- name: Wait for Nova's API, and for each node of RabbitMQ
  ansible.builtin.command: /usr/sbin/nova-evac check --output json
  register: nova_evac_check
  until: >-
    nova_evac_check.rc in [0, 1, 6] and (nova_evac_check.stdout | from_json).findings
    | selectattr('check', 'eq', 'queues') | selectattr('severity', 'in', ['warning', 'broken']) | list | length == 0
  retries: "{{ nova_evac_retries }}"
  delay: 5
  failed_when: nova_evac_check.rc not in [0, 1, 6]
  changed_when: false
  check_mode: false
  ignore_errors: true
  delegate_to: "{{ nova_evac_leader }}"

- name: Require Nova's API and RabbitMQ
  ansible.builtin.fail:
    msg: "The wait for Nova's API and for each node of RabbitMQ has timed out. To see which is missing: nova-evac check"
  when: nova_evac_check is failed

- name: Run your checks
  ansible.builtin.include_tasks: "{{ nova_evac_patch_checks | nova_evac.ha.local_path }}"
  when: nova_evac_patch_checks is defined
