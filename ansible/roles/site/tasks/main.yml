---
- name: Read the machine's name and system
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", platform, distribution]
  when: nova_evac_machine is not defined

# A role's defaults are not visible in hostvars.
- name: Describe the machine to the others
  ansible.builtin.set_fact:
    nova_evac_machine:
      node: "{{ nova_evac_node | default(ansible_facts.nodename) }}"
      is_controller: "{{ nova_evac_is_controller }}"
      address: "{{ nova_evac_address }}"
      bmc: "{{ nova_evac_bmc }}"
      bmc_port: "{{ nova_evac_bmc_port }}"
      bmc_username: "{{ nova_evac_bmc_username }}"
      shared_disks: "{{ nova_evac_shared_disks }}"
