---
# Runs setup with nova_evac_options and the parameters nova_evac_set. online.yml has to come first.
- name: Run nova-evac setup
  ansible.builtin.command:
    argv: >-
      {{ ['/usr/sbin/nova-evac', 'setup', '--output=json'] + ([] if ansible_check_mode else ['--apply', '--yes'])
         + nova_evac_options + nova_evac_set | nova_evac.ha.set_options }}
  register: nova_evac_setup
  until: nova_evac_setup.rc | default(0) != 5  # a supervisor may write to the CIB at the same moment
  retries: 3
  delay: 5
  changed_when: nova_evac_setup.stdout != '' and (nova_evac_setup.stdout | from_json).changed
  check_mode: false
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true
