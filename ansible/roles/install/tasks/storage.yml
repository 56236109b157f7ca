---
# Each host writes its probe file before any looks for them, and removes it only afterwards.
- name: Find the instances' disks
  nova_evac.ha.storage: {step: mark, engine: "{{ nova_evac_engine }}"}
  register: nova_evac_marked
  when: nova_evac_is_compute

- name: List the probe files
  ansible.builtin.set_fact:
    nova_evac_probes: "{{ nova_evac_compute_vars | map(attribute='nova_evac_marked.storage.probe') | select | list }}"
  run_once: true

- name: Compare the directories
  when: nova_evac_is_compute
  block:
    - name: Look for the probe files of the other hosts
      nova_evac.ha.storage:
        step: look
        engine: "{{ nova_evac_engine }}"
        storage: "{{ nova_evac_marked.storage }}"
        probes: "{{ nova_evac_probes }}"
      register: nova_evac_looked
      when: nova_evac_marked.storage.kind == 'directory'

    - name: Remove the probe file
      nova_evac.ha.storage: {step: clean, engine: "{{ nova_evac_engine }}", storage: "{{ nova_evac_marked.storage }}"}
      when: nova_evac_marked.storage.probe != ''

    - name: Note the storage
      ansible.builtin.set_fact:
        nova_evac_storage: "{{ nova_evac_looked.storage | default(nova_evac_marked.storage) }}"

- name: Judge the storage
  ansible.builtin.set_fact:
    nova_evac_disks: >-
      {{ nova_evac_computes | nova_evac.ha.judge_storage(
           nova_evac_compute_vars | map(attribute='nova_evac_storage') | list,
           hostvars[nova_evac_leader].nova_evac_declared.aggregates | default({}), nova_evac_site.local_disks,
           nova_evac_site.is_installed) }}
  run_once: true
