---
# One command for all files: a task for each would take most of the playbook's time.
- name: Read the files' checksums
  ansible.builtin.command:
    argv: "{{ ['sha256sum'] + nova_evac_host_files.keys() | list }}"
  register: nova_evac_sums
  failed_when: nova_evac_sums.rc > 1  # 1: some are missing
  changed_when: false
  check_mode: false

- name: Create the directories
  ansible.builtin.file: {path: "{{ item }}", state: directory, mode: "0755"}
  loop: "{{ nova_evac_host_files.keys() | map('dirname') | unique | reject('eq', '/usr/sbin') | list }}"
  when: nova_evac_sums.rc != 0

- name: Write the files
  ansible.builtin.template:
    src: "kolla/{{ item.value }}.j2"
    dest: "{{ item.key }}"
    mode: "{{ '0755' if item.value.endswith('.sh') else '0644' }}"
  loop: "{{ nova_evac_host_files | dict2items }}"
  loop_control: {label: "{{ item.key }}"}
  when: >-
    (lookup('template', 'kolla/' ~ item.value ~ '.j2') | hash('sha256') ~ '  ' ~ item.key)
    not in nova_evac_sums.stdout_lines
  register: nova_evac_written

- name: Have systemd read them
  ansible.builtin.systemd: {daemon_reload: true}
