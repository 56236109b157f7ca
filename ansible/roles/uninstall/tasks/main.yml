---
- name: Check the site
  ansible.builtin.import_tasks: ask.yml

# The program is gone once a run has got past the ACLs.
- name: Remove nova-evac from the cluster
  nova_evac.ha.removal: {flags: [--remove]}
  when: nova_evac_cluster.has_nova_evac
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Let the administrators evacuate again
  ansible.builtin.include_tasks: policy.yml
  when: inventory_hostname == nova_evac_leader

- name: Hand the cluster back to Kolla
  ansible.builtin.include_tasks: kolla_cluster.yml
  when: nova_evac_under_kolla

- name: Remove nova-evac from the remote nodes
  ansible.builtin.include_tasks: "{{ 'kolla.yml' if nova_evac_under_kolla else 'debian.yml' }}"
  when: not nova_evac_is_controller

# After the remote nodes' gates, which could not open without the ACLs. enable-acl stays as it is.
- name: Delete nova-evac's ACLs
  nova_evac.ha.removal: {flags: [--remove, --delete-acls]}
  when: nova_evac_cluster.has_nova_evac
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Remove nova-evac from the controllers
  ansible.builtin.include_tasks: "{{ 'kolla.yml' if nova_evac_under_kolla else 'debian.yml' }}"
  when: nova_evac_is_controller

- name: Note the summary
  ansible.builtin.set_fact:
    nova_evac_headline:
      - >-
        nova-evac is uninstalled, and no failed host is evacuated any more.
        {{ "Fencing is disabled. Next: run 'kolla-ansible reconfigure --tags nova'." if nova_evac_under_kolla
           else 'The cluster stays, and STILL FENCES a host that fails, or that reboots too slowly.' }}
  when: not ansible_check_mode

# After the instance monitor has stopped, which would note them again.
- name: Remove the mounts for which the gate has waited
  ansible.builtin.file: {path: /etc/nova-evac/gate-mounts, state: absent}
  when: nova_evac_is_compute

- name: Remove the instance monitor's drop-in
  ansible.builtin.file: {path: "{{ nova_evac_keep_guests_file }}", state: absent}
  when: nova_evac_is_compute

# The fence devices still need the BMCs' password.
- name: Remove the secrets
  ansible.builtin.file: {path: "/etc/nova-evac/{{ item }}", state: absent}
  loop: [password, transport.conf, "{{ nova_evac_first_install_file | basename }}"]
  when: nova_evac_is_controller
