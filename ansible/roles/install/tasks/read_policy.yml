---
- name: Read the policy of each nova-api
  nova_evac.ha.policy:
    kolla_directory: "{{ '/etc/kolla/nova-api' if nova_evac_under_kolla else omit }}"
  loop: "{{ nova_evac_api_hosts }}"
  delegate_to: "{{ item }}"
  register: nova_evac_policies
  failed_when: false
  ignore_unreachable: true
  any_errors_fatal: false  # ansible-core 2.14 would end the play all the same

- name: Read Kolla's policy for Nova
  nova_evac.ha.policy: {kolla_directory: "{{ nova_evac_kolla_policy }}"}
  delegate_to: localhost
  become: false
  register: nova_evac_policy_source
  failed_when: false
  when: nova_evac_under_kolla
