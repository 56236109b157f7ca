---
# Gives nova_evac_key to the machines that lack it. It is created only if no machine has one. The preflight has
# compared the keys that exist.
- name: Look for the key
  ansible.builtin.stat: {path: "{{ nova_evac_key }}", get_checksum: false}
  register: nova_evac_key_file

- name: Give the key to the machines that lack it
  vars:
    nova_evac_holders: >-
      {{ ansible_play_hosts | map('extract', hostvars) | selectattr('nova_evac_key_file', 'defined')
         | selectattr('nova_evac_key_file.stat.exists') | map(attribute='inventory_hostname') | list }}
    nova_evac_source: "{{ nova_evac_holders[0] if nova_evac_holders else nova_evac_leader }}"
  block:
    - name: Create the key's group
      ansible.builtin.group: {name: "{{ nova_evac_key_group }}", system: true}
      when: not nova_evac_key_file.stat.exists

    - name: Create the key's directory
      ansible.builtin.file:
        {path: "{{ nova_evac_key | dirname }}", state: directory, group: "{{ nova_evac_key_group }}", mode: "0755"}
      when: not nova_evac_key_file.stat.exists

    - name: Read or create the key
      ansible.builtin.command: >-
        {{ 'base64 --wrap=0 ' ~ nova_evac_key if nova_evac_holders else
           'sh -c "head -c 1024 /dev/urandom | base64 --wrap=0"' }}
      register: nova_evac_key_content
      changed_when: false
      check_mode: false
      delegate_to: "{{ nova_evac_source }}"
      run_once: true
      no_log: true

    # The module copy cannot write binary content.
    - name: Write the key
      ansible.builtin.shell:
        cmd: >-
          set -o pipefail; umask 077; key={{ nova_evac_key }};
          base64 --decode >$key.new && chgrp {{ nova_evac_key_group }} $key.new &&
          chmod {{ nova_evac_key_mode }} $key.new && mv $key.new $key
        executable: /bin/bash
        stdin: "{{ nova_evac_key_content.stdout }}"
        creates: "{{ nova_evac_key }}"
      when: not nova_evac_key_file.stat.exists
      no_log: true
