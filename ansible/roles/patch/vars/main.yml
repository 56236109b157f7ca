---
# The role has no default for this timeout, because only that of an inventory limits the migrations.
nova_evac_reboot_limit: "{{ nova_evac_patch_timeout | default(1800) }}"
nova_evac_limit: "{{ 2 * nova_evac_reboot_limit | int }}s"
# Ends the maintenance only if it is still this run's. An operator may have begun another one, and opened the machine.
nova_evac_end:
  - sh
  - -c
  - >-
    {{ nova_evac_prefix | join(' ') }} cibadmin --query --xpath "//nvpair[contains(@value, '{{ nova_evac_mark }}')]";
    case $? in 0) exec /usr/sbin/nova-evac maintenance --end {{ nova_evac_machine.node | quote }};; 105) ;; *) exit 1;; esac
# A host whose BMC is broken is not protected, so its instances are better off where they are.
nova_evac_moves_back: >-
  {{ nova_evac_is_compute and nova_evac_patch_migrate | bool and nova_evac_patch_move_back | bool
     and nova_evac_machine.node not in nova_evac_broken_bmcs }}
# The filter bool would take any other value, such as a misspelt true, for false.
nova_evac_booleans: ["true", "yes", "on", "1", "false", "no", "off", "0"]
# Prints something on a host with an OSD that runs, also in a container, or with the directory of one that is down.
nova_evac_find_osds: >-
  grep -lsxE 'ceph-osd|crimson-osd' /proc/[0-9]*/comm; find /var/lib/ceph/ -maxdepth 3 -name whoami 2>/dev/null; true
nova_evac_identify: cat /proc/sys/kernel/random/boot_id && readlink /proc/self/ns/pid
# That of a machine which is no container (Linux, PROC_PID_INIT_INO). Its reboot ends all containers.
nova_evac_first_namespace: "pid:[4026531836]"
