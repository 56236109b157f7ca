---
- name: List the installed packages
  ansible.builtin.command:
    argv:
      - dpkg-query
      - --show
      - --showformat=${db:Status-Status} ${Package} ${Version}\n
      - nova-evac*
      - pacemaker*
      - corosync
      - crmsh
      - fence-agents*
      - ipmitool
  register: nova_evac_dpkg
  failed_when: nova_evac_dpkg.rc > 1  # 1: some are not installed
  changed_when: false
  check_mode: false

- name: Note their versions
  ansible.builtin.set_fact:
    nova_evac_debs: "{{ dict(nova_evac_dpkg.stdout | regex_findall('(?m)^installed (\\S+) (\\S+)$')) }}"
    nova_evac_known_debs: "{{ nova_evac_dpkg.stdout | regex_findall('(?m)^(?!not-installed)\\S+ (\\S+)') }}"
