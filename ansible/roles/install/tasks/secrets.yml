---
- name: Create /etc/nova-evac
  ansible.builtin.file: {path: /etc/nova-evac, state: directory, owner: root, mode: "0700"}

# If this run ends after setup, only this file tells the next one that evacuations are still to be reserved.
- name: Note that the installation is a first one
  ansible.builtin.copy:
    dest: "{{ nova_evac_first_install_file }}"
    content: "The playbook nova_evac.ha.install has begun a first installation, and has yet to end it.\n"
    mode: "0600"
  when: not nova_evac_site.is_installed

# The fence devices of a host that --limit leaves out need their passwords there too.
- name: Give a new controller the files of the others
  when: nova_evac_is_joining
  no_log: true
  block:
    - name: Read the files
      ansible.builtin.shell:
        cmd: set -o pipefail; tar --create --directory /etc/nova-evac --exclude gate-mounts . | base64  # noqa: command-instead-of-module
        executable: /bin/bash
      register: nova_evac_archive
      changed_when: false
      delegate_to: "{{ nova_evac_leader }}"
    - name: Write the files
      ansible.builtin.shell:
        cmd: set -o pipefail; base64 --decode | tar --extract --skip-old-files --directory /etc/nova-evac
        executable: /bin/bash
        stdin: "{{ nova_evac_archive.stdout }}"
      changed_when: true

- name: Write the password of the OpenStack user
  ansible.builtin.copy: {dest: /etc/nova-evac/password, content: "{{ nova_evac_password }}\n", mode: "0600"}
  no_log: true
  diff: false

- name: Write the passwords of the fence devices
  ansible.builtin.include_tasks: fence_devices.yml
  vars: {nova_evac_step: store}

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
  ansible.builtin.copy: {src: "{{ nova_evac_local.nova_evac_cacert }}", dest: /etc/nova-evac/ca.crt, mode: "0644"}
  when: nova_evac_cacert is defined
