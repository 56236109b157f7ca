---
# Installs nova_evac_package, together with the machine's other packages. The module apt takes one file at a time.
- name: Install the packages of nova_evac_dist  # noqa: jinja[invalid]
  vars:
    nova_evac_files: >-
      {{ [nova_evac_package] | nova_evac.ha.with_installed(nova_evac_debs)
         | nova_evac.ha.deb_files(nova_evac_local.nova_evac_dist, ansible_facts.architecture) }}
    nova_evac_is_outdated: "{{ nova_evac_debs.get(nova_evac_package) != (nova_evac_files[0] | basename).split('_')[1] }}"
  block:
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
