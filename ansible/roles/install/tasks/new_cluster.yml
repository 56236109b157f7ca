---
# While hosts are silent, Pacemaker tries their connections on one controller after another, and moves every resource
# without stickiness to balance them. The default also covers what an operator adds later.
- name: Make the resources of a new cluster sticky
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + ['cibadmin', '--modify', '--scope', 'configuration', '--xml-text', nova_evac_xml] }}"
  vars:
    # crmsh gives the set this ID too, so an operator's later value replaces ours.
    nova_evac_xml: >-
      <configuration><rsc_defaults><meta_attributes id="rsc-options">
      <nvpair id="rsc-options-resource-stickiness" name="resource-stickiness" value="1"/>
      </meta_attributes></rsc_defaults></configuration>
  when: nova_evac_site.builds_cluster and not nova_evac_cluster.has_default_stickiness
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

# Without ACLs, root on any compute host can read the whole CIB, and forge a record. A remote node has no access at all
# until setup has given it its roles, which happens before it gets its gate.
- name: Turn on the ACLs of a new cluster
  ansible.builtin.command:
    argv: "{{ nova_evac_prefix + ['crm_attribute', '--name', 'enable-acl', '--update', 'true'] }}"
  when: nova_evac_site.builds_cluster and not nova_evac_cluster.has_acl_option
  changed_when: true
  delegate_to: "{{ nova_evac_leader }}"
  run_once: true

- name: Note that the cluster has its defaults
  ansible.builtin.file: {path: /etc/nova-evac/new-cluster, state: absent}
  when: nova_evac_under_kolla and nova_evac_is_controller
