---
- name: Listen on the ports of a new node  # noqa: args[module]
  nova_evac.ha.ports:
    step: listen
    node: "{{ nova_evac_machine.node }}"
    ports: "{{ nova_evac_site.ports[nova_evac_machine.node] }}"
  register: nova_evac_opened

- name: Probe the ports from each controller  # noqa: args[module]
  nova_evac.ha.ports: {step: probe, node: "{{ nova_evac_machine.node }}", ports: "{{ nova_evac_open_ports }}"}
  register: nova_evac_probed
  when: nova_evac_is_controller

- name: Close the ports
  nova_evac.ha.ports: {step: close, node: "{{ nova_evac_machine.node }}"}
  when: nova_evac_opened.ports | selectattr('is_listening') | list | length > 0
