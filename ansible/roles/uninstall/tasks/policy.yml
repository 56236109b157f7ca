---
# Runs on one controller. The role stays, like the user that has it.
- name: Take out the rule that reserves evacuations
  nova_evac.ha.policy:
    state: absent
    kolla_directory: "{{ nova_evac_kolla_policy if nova_evac_under_kolla else omit }}"
  loop: "{{ ['localhost'] if nova_evac_under_kolla else nova_evac_api_hosts }}"
  delegate_to: "{{ item }}"
  become: "{{ not nova_evac_under_kolla }}"
  register: nova_evac_released

- name: Note what is left to do
  ansible.builtin.set_fact:
    nova_evac_warnings: >-
      {{ nova_evac_released.results | nova_evac.ha.release_summary(nova_evac_under_kolla | bool,
                                                                   [] if nova_evac_under_kolla else nova_evac_left_out_apis) }}
