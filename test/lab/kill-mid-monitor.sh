#!/bin/bash
# kill-mid-monitor.sh CONTROLLER HOST - cut the power of a controller while a compute host, whose
# connection runs there, has got half a monitor. Before Pacemaker 3 its pacemaker_remote then waits
# a minute for the other half, and answers nobody.
. "$(dirname "$0")/cluster/lib.sh"
[ $# = 2 ] || die "usage: kill-mid-monitor.sh CONTROLLER HOST"
need "$1"; need "$2"
nsenter --net="/run/netns/$HUB" nice -n -15 "$LABDIR/cluster/midmonitor.py" "$(port "$1")" "$(node_ip "$1")" "$(port "$2")" &&
    "$LABDIR/power.sh" off "$1"
