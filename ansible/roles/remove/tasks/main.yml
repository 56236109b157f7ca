---
# nova-evac setup decides whether the node may go, and changes Pacemaker and Nova. These tasks change the machines.
# Each step looks at what is there, so a second run completes an interrupted one.
- name: Check the groups
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: whole_site}

- name: Read the cluster
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}

- name: Find the passwords of the node's fence devices
  ansible.builtin.find:
    paths: /etc/nova-evac/fencing
    patterns: '{{ nova_evac_remove | regex_escape }}-[0-9]+-[0-9]+-[a-z_]+$'
    use_regex: true
  register: nova_evac_scripts
  when: nova_evac_is_controller

# With --delete-service, so that nothing stops for good if Nova would refuse the last step.
- name: Ask nova-evac whether the node may go
  nova_evac.ha.removal:
    flags: ["--remove-host={{ nova_evac_remove }}", --delete-service]
    expected: "{{ ['controller'] if nova_evac_removes_member else [] }}"
  register: nova_evac_plan
  check_mode: true
  changed_when: ansible_check_mode
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Require that the playbook can do its part
  ansible.builtin.assert:
    that: item.holds | bool
    fail_msg: "Nothing was changed. {{ item.otherwise }}"
    quiet: true
  loop:
    # setup accepts any host that is disabled in Nova, also one of another cluster.
    - holds: >-
        {{ nova_evac_remove in nova_evac_cluster.nodes + nova_evac_machines | map(attribute='node') | list
           or hostvars[nova_evac_leader].nova_evac_scripts.matched > 0 }}
      otherwise: "The cluster has no node {{ nova_evac_remove }}, but {{ nova_evac_cluster.nodes | join(', ') }}."
    - holds: "{{ not nova_evac_removes_member or nova_evac_remove not in nova_evac_cluster.online }}"
      otherwise: "The controller {{ nova_evac_remove }} is online. Shut it down first."
    - holds: "{{ not nova_evac_removes_member or not nova_evac_under_kolla }}"
      otherwise: Under Kolla, a controller can only be replaced by one with the same name and address.
    - holds: >-
        {{ not nova_evac_plan.compute_is_up
           or nova_evac_remove in nova_evac_machines | rejectattr('is_controller') | map(attribute='node') }}
      otherwise: >-
        nova-compute runs on {{ nova_evac_remove }}. Shut that machine down, and wait until Nova reports it as down.
        If it is no controller, it is enough to include it in this run.
  loop_control: {label: "{{ item.holds }}"}
  run_once: true

- name: Make a controller leave the cluster
  ansible.builtin.include_tasks: controller.yml
  when: nova_evac_removes_member

# Before the host's services stop: Pacemaker fences a remote node that it cannot reach. An earlier step may have left
# nothing of the node.
- name: Remove the node and its fence devices
  nova_evac.ha.removal: {flags: ["--remove-host={{ nova_evac_remove }}"], expected: [unknown_node]}
  when: not ansible_check_mode
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Stop its services for good
  ansible.builtin.systemd: {name: "{{ item }}", state: stopped, enabled: false}
  loop: >-
    {{ ['kolla-nova_compute-container', 'kolla-hacluster_pacemaker_remote-container'] if nova_evac_under_kolla
       else ['nova-compute', 'pacemaker_remote'] }}
  when: nova_evac_machine.node == nova_evac_remove and not nova_evac_is_controller

- name: Stop its instance monitor for good
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: no_instance_monitor}
  when: nova_evac_machine.node == nova_evac_remove and not nova_evac_is_controller

- name: Delete its service, once Nova reports it as down
  nova_evac.ha.removal: {flags: ["--remove-host={{ nova_evac_remove }}", --delete-service], expected: [unknown_node]}
  when: not ansible_check_mode
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Delete the passwords
  ansible.builtin.file: {path: "{{ item }}", state: absent}
  loop: "{{ nova_evac_scripts.files | default([]) | map(attribute='path') | list }}"

- name: Adapt nova-evac to the remaining nodes
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: setup}
  vars: {nova_evac_options: [], nova_evac_set: {}}
  when: not ansible_check_mode

- name: Say what is left to do
  ansible.builtin.set_fact:
    nova_evac_warnings: ["Take {{ nova_evac_remove }} out of the inventory, or the playbook install adds it again."]
  run_once: true
