---
# Installs nova_evac_package. All packages of a machine need the same build of nova-evac-common, and the module apt takes
# one file at a time.
- name: Install the packages of nova_evac_dist
  vars:
    nova_evac_arch: "{{ {'x86_64': 'amd64', 'aarch64': 'arm64'}.get(ansible_facts.architecture, '*') }}"
    nova_evac_names: >-
      {{ ([nova_evac_package, 'nova-evac-common'] + nova_evac_debs.keys() | select('match', 'nova-evac') | list) | unique | list }}
    nova_evac_files: >-
      {{ query('fileglob', *[nova_evac_dist ~ '/'] | product(nova_evac_names, ['_*_' ~ nova_evac_arch ~ '.deb']) | map('join')) }}
    nova_evac_is_outdated: "{{ nova_evac_debs.get(nova_evac_package) != (nova_evac_files[0] | basename).split('_')[1] }}"
  block:
    - name: Require one build
      ansible.builtin.assert:
        that: nova_evac_files | length == nova_evac_names | length
        fail_msg: "{{ nova_evac_dist }} must have one build of {{ nova_evac_names | join(', ') }}."
        quiet: true

    - name: Copy the packages
      ansible.builtin.copy: {src: "{{ item }}", dest: /var/cache/apt/archives/, mode: "0644"}
      loop: "{{ nova_evac_files }}"
      when: nova_evac_is_outdated
      register: nova_evac_installed
      changed_when: true

    - name: Install the packages
      ansible.builtin.command:
        argv: >-
          {{ ['apt-get', 'install', '--yes', '-o', 'DPkg::Lock::Timeout=300', '-o', 'DPkg::Options::=--force-confold']
             + nova_evac_files | map('basename') | map('regex_replace', '^', '/var/cache/apt/archives/') | list }}
      environment: {DEBIAN_FRONTEND: noninteractive, NEEDRESTART_SUSPEND: "1"}
      when: nova_evac_is_outdated
      changed_when: true
