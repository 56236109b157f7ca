---
# Runs the step nova_evac_step of the module fencing for the hosts nova_evac_fenced, on this machine.
- name: Handle the fence devices, step {{ nova_evac_step }}  # noqa: args[module]
  nova_evac.ha.fencing:
    step: "{{ nova_evac_step }}"
    machines: "{{ nova_evac_fenced | default(ansible_play_hosts_all) | map('extract', hostvars, 'nova_evac_fencing') | list }}"
    broken: "{{ nova_evac_broken_bmcs }}"
    confirmed: "{{ nova_evac_correct_fencing }}"
  register: nova_evac_devices
  failed_when: false
  when: inventory_hostname == nova_evac_leader or nova_evac_step == 'store' and nova_evac_is_controller
  no_log: true

# no_log hides the module's own message.
- name: Stop if that has failed
  ansible.builtin.fail: {msg: "{{ nova_evac_devices.msg.splitlines() }}"}
  when: nova_evac_devices is not skipped and nova_evac_devices.msg is defined
