---
# Nothing is changed before all passwords have worked.
- name: Log in with the inventory's password
  nova_evac.ha.nova:
    login: "{{ nova_evac_login }}"
    try_password: "{{ nova_evac_password }}"
    try_cacert: "{{ lookup('file', nova_evac_cacert) if nova_evac_cacert is defined else omit }}"
  when: inventory_hostname == nova_evac_leader

- name: Connect to RabbitMQ with a new URL
  nova_evac.ha.broker:
    login: "{{ nova_evac_login }}"
    password: "{{ nova_evac_password }}"
    transport_url: "{{ nova_evac_transport_url }}"
    program: "{{ '/opt/nova-evac/nova-evac' if nova_evac_under_kolla else '/usr/sbin/nova-evac' }}"
  when: inventory_hostname == nova_evac_leader and nova_evac_transport_url is defined

- name: Read the machine's UUID
  ansible.builtin.command: cat /sys/class/dmi/id/product_uuid
  register: nova_evac_uuid
  failed_when: false
  changed_when: false
  check_mode: false

# Only the controllers use the BMCs, so an inventory may give the password to them alone.
- name: Describe its fence devices
  ansible.builtin.set_fact:
    nova_evac_fencing:
      node: "{{ nova_evac_machine.node }}"
      uuid: "{{ nova_evac_uuid.stdout | default('') }}"
      bmc: >-
        {{ {'agent': nova_evac_bmc_agent, 'ip': nova_evac_bmc, 'ipport': nova_evac_bmc_port,
            'username': nova_evac_bmc_username,
            'password': nova_evac_bmc_password if nova_evac_bmc_password is defined
                        else hostvars[nova_evac_leader].nova_evac_bmc_password | default('')}
           | combine(nova_evac_bmc_options) }}
      levels: "{{ nova_evac_fence_levels }}"
  no_log: true

- name: Try the fence devices
  ansible.builtin.import_tasks: fence_devices.yml
  vars: {nova_evac_step: try}

- name: Note the result
  ansible.builtin.set_fact:
    nova_evac_trial: "{{ hostvars[nova_evac_leader].nova_evac_devices }}"

# It would run on with the old secrets.
- name: Refuse to leave out a controller that is online
  when: nova_evac_controllers != groups.hacluster
  block:
    - name: Read the cluster
      ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: read}
    - name: Require the others to be offline
      ansible.builtin.assert:
        that: nova_evac_left_out | length == 0
        fail_msg: "{{ nova_evac_left_out | join(', ') }} is online, so --limit must not leave it out."
        quiet: true
      vars:
        nova_evac_left_out: >-
          {{ nova_evac_cluster.members | intersect(nova_evac_cluster.online) | difference(nova_evac_controller_nodes) }}
      run_once: true
