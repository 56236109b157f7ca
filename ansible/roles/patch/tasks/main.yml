---
# This also refuses a host that is in someone's maintenance, and a second reboot while an earlier host is not back.
- name: Require protection
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: protected}

- name: Require the other controllers to be well
  ansible.builtin.include_tasks: controllers.yml
  when: nova_evac_is_controller

- name: Run your checks for every host, before the maintenance
  ansible.builtin.include_tasks: "{{ nova_evac_patch_host_checks | nova_evac.ha.local_path }}"
  when: nova_evac_patch_host_checks is defined

- name: Reboot a compute host
  ansible.builtin.include_tasks: maintenance.yml
  when: nova_evac_is_compute

# It leaves the cluster cleanly, and has no guests.
- name: Reboot a controller that is no compute host
  ansible.builtin.include_tasks: reboot.yml
  when: not nova_evac_is_compute

- name: Wait until the host and its guests are back
  ansible.builtin.import_role: {name: nova_evac.ha.site, tasks_from: protected}

- name: Wait until the controller's services are back
  ansible.builtin.include_tasks: controllers.yml
  when: nova_evac_is_controller

- name: Run your checks for every host, after the maintenance
  ansible.builtin.include_tasks: "{{ nova_evac_patch_host_checks | nova_evac.ha.local_path }}"
  when: nova_evac_patch_host_checks is defined
