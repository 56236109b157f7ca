---
- name: Create /etc/nova-evac
  ansible.builtin.file: {path: /etc/nova-evac, state: directory, owner: root, mode: "0700"}

- name: Write the password of the OpenStack user
  ansible.builtin.copy: {dest: /etc/nova-evac/password, content: "{{ nova_evac_password }}\n", mode: "0600"}
  no_log: true
  diff: false

- name: Write the script that prints the BMCs' password
  ansible.builtin.copy:
    dest: /etc/nova-evac/ipmi-password
    content: |
      #!/bin/sh
      printf '%s\n' {{ nova_evac_bmc_password | quote }}
    mode: "0700"
  when: nova_evac_bmc_password is defined
  no_log: true
  diff: false

- name: Write RabbitMQ's URL
  ansible.builtin.copy:
    dest: /etc/nova-evac/transport.conf
    content: |
      [DEFAULT]
      transport_url = {{ nova_evac_transport_url }}
    mode: "0600"
  when: nova_evac_transport_url is defined
  no_log: true
  diff: false

- name: Copy the CA certificate
  ansible.builtin.copy: {src: "{{ nova_evac_cacert }}", dest: /etc/nova-evac/ca.crt, mode: "0644"}
  when: nova_evac_cacert is defined
