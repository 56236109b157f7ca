#!/bin/bash
# power.sh on|off|reboot|status NODE - act as the node's BMC. The hypervisor of a compute
# host (its nova-compute, its guests) lives and dies with its power. One that is switched on
# is silent for a while, as a machine is that starts its firmware.
. "$(dirname "$0")/cluster/lib.sh"
need "${2:?usage: power.sh on|off|reboot|status NODE}"
[ "${1:-}" = plug ] && { sleep 10; link_set "$2" up; exit; }
[ "${1:-}" = status ] || power_lock "$2"
off() { node_off "$1" 9>&- && cloud_power off "$1" 9>&-; }
on() {
    node_pid "$1" >/dev/null && return
    if [[ $1 = compute-* ]] && ! has_systemd && ! is_emulated "$1"; then
        node_on "$1" down 9>&- && detached /dev/null "$LABDIR/power.sh" plug "$1"
    elif has_plane; then
        node_on "$1" down 9>&-      # plane/node.sh plugs it in
    else
        node_on "$1" 9>&-
    fi && cloud_power on "$1" 9>&-
}
case ${1:-} in
on)     on "$2";;
off)    off "$2";;
reboot) off "$2" && on "$2";;
status) if node_pid "$2" >/dev/null; then echo on; else echo off; fi;;
*)      die "usage: power.sh on|off|reboot|status NODE";;
esac
