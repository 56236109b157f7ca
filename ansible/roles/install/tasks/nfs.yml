---
# Which mounts hold disks is unknown here, so this only warns. /proc/mounts is read even while an NFS server hangs.
- name: Read the mounts
  ansible.builtin.command: cat /proc/mounts
  register: nova_evac_mounts
  changed_when: false
  check_mode: false

- name: Warn of NFS mounts whose locks do not work for an evacuation
  ansible.builtin.debug:
    msg: "WARNING: if {{ nova_evac_matching | join(', ') }} holds instances' disks or volumes, {{ item.consequence }}"
  vars:
    nova_evac_matching: "{{ nova_evac_mounts.stdout_lines | select('match', item.line) | map('split') | map(attribute=1) | list }}"
  when: nova_evac_matching | length > 0
  loop:
    - line: '\S+ \S+ nfs4? (\S*,)?(nolock|local_lock=(all|posix))[, ]'
      consequence: nothing keeps two guests from writing to one disk. Mount it without nolock and local_lock.
    - line: '\S+ \S+ nfs (?!\S*nolock)(\S*,)?vers=[23][, ]'
      consequence: a failed host's locks last until it boots, and its instances are not recovered. Use NFSv4.
  loop_control: {label: "{{ item.consequence }}"}
