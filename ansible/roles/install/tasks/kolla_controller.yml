---
- name: Write the controller's files
  ansible.builtin.import_tasks: kolla_files.yml
  vars: {nova_evac_host_files: "{{ nova_evac_kolla_files.controller }}"}

- name: Let the manual's commands run in Pacemaker's container
  ansible.builtin.shell:
    cmd: >-
      for tool in attrd_updater cibadmin crm crm_attribute crm_mon crm_resource pcs stonith_admin crm_node;
      do [ -e /usr/sbin/$tool ] || ln -sf /usr/sbin/nova-evac /usr/sbin/$tool || exit; done
    creates: /usr/sbin/crm_node

- name: Look for the conductor's nova.conf
  ansible.builtin.stat: {path: /etc/kolla/nova-conductor/nova.conf, get_checksum: false}
  register: nova_evac_conductor

- name: Look for the image
  ansible.builtin.command: &image_id
    argv: ["{{ nova_evac_engine }}", image, inspect, --format, "{{ '{{.Id}}' }}", "{{ nova_evac_image }}"]
  register: nova_evac_before
  failed_when: false
  changed_when: false
  check_mode: false

- name: Build the image
  ansible.builtin.command:
    argv:
      - "{{ nova_evac_engine }}"
      - build
      - --network=host
      - --build-arg=KOLLA_IMAGE={{ nova_evac_kolla_image }}
      - --tag={{ nova_evac_image }}
      - --file=/opt/nova-evac/image/Containerfile
      - /opt/nova-evac/image
  when: nova_evac_before.rc != 0 or nova_evac_reconfigure | bool
  changed_when: true

- name: Read the image's ID
  ansible.builtin.command: *image_id
  register: nova_evac_built
  failed_when: nova_evac_built.rc != 0 and not ansible_check_mode
  changed_when: false
  check_mode: false

- name: Read the container's image
  ansible.builtin.command:
    argv: ["{{ nova_evac_engine }}", container, inspect, --format, "{{ '{{.Image}}' }}", hacluster_pacemaker]
  register: nova_evac_running
  failed_when: false
  changed_when: false
  check_mode: false
