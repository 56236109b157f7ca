---
# Runs on one controller, after the check. nova-evac works without the rule, so a failure here only enters the summary.
- name: Read Nova's policy
  ansible.builtin.import_tasks: read_policy.yml

- name: Look for a first installation that has not ended
  ansible.builtin.stat: {path: "{{ nova_evac_first_install_file }}", get_checksum: false}
  register: nova_evac_unfinished

- name: Ask who else may have to evacuate
  nova_evac.ha.nova:
    login: "{{ nova_evac_login }}"
    nodes: "{{ nova_evac_cluster.nodes }}"
  register: nova_evac_cloud
  failed_when: false
  when: nova_evac_is_first

- name: Decide whether to reserve evacuations
  ansible.builtin.set_fact:
    nova_evac_not_reserved: "{{ nova_evac_reservation | nova_evac.ha.why_not_reserve }}"

- name: Reserve evacuations
  when: nova_evac_not_reserved == ''
  block:
    # First, or nothing could evacuate a host that fails meanwhile.
    - name: Grant the role evacuator, and find it in a fresh token
      nova_evac.ha.nova: {login: "{{ nova_evac_login }}", grant_role: true}
      register: nova_evac_granted
      ignore_errors: true

    - name: Write the rule
      nova_evac.ha.policy:
        state: present
        kolla_directory: "{{ nova_evac_kolla_policy if nova_evac_under_kolla else omit }}"
      loop: "{{ ['localhost'] if nova_evac_under_kolla else nova_evac_read_apis }}"
      delegate_to: "{{ item }}"
      become: "{{ not nova_evac_under_kolla }}"
      register: nova_evac_ruled
      ignore_errors: true
      ignore_unreachable: true
      when: nova_evac_granted is succeeded

    - name: Note a failure
      ansible.builtin.set_fact:
        nova_evac_not_reserved: "{{ [nova_evac_granted, nova_evac_ruled] | nova_evac.ha.first_failure }}"

# The check uses the supervisors' own login, which need not be the inventory's.
- name: Make sure that Nova accepts nova-evac
  when: nova_evac_ruled | default({}) is changed and not nova_evac_under_kolla and not ansible_check_mode
  block:
    - name: Run nova-evac check again
      ansible.builtin.command: /usr/sbin/nova-evac check --output json
      register: nova_evac_recheck
      failed_when: false
      changed_when: false

    - name: Look for a refusal
      ansible.builtin.set_fact:
        nova_evac_refusal: "{{ nova_evac_recheck.stdout | default('') | nova_evac.ha.new_refusal(nova_evac_check.stdout) }}"

    - name: Take the rule out again
      nova_evac.ha.policy: {state: absent}
      loop: "{{ nova_evac_ruled.results | select('changed') | map(attribute='item') | list }}"
      delegate_to: "{{ item }}"
      when: nova_evac_refusal != ''

- name: Read Nova's policy again  # noqa: no-handler
  ansible.builtin.include_tasks: read_policy.yml
  when: nova_evac_ruled | default({}) is changed

- name: Note where evacuations are not reserved
  ansible.builtin.set_fact:
    nova_evac_warnings: >-
      {{ nova_evac_warnings + nova_evac_reservation | nova_evac.ha.reservation_summary(
           nova_evac_refusal | default('') or nova_evac_not_reserved, nova_evac_ruled | default({}) is changed) }}
  when: not (ansible_check_mode and nova_evac_ruled | default({}) is changed)
