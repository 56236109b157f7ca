#!/bin/bash
# panic.sh NODE - a machine stands still with its power on, and its guests with it, until it is powered off.
# kill-node.sh would freeze only systemd-nspawn: the machine's processes are in a pid namespace below that.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
node=${1:?usage: panic.sh NODE}
need "$node"
has_systemd || die "lab $LAB has no machines with systemd"
link_set "$node" down && echo 1 >"$CGROUP/$node/payload/cgroup.freeze" && cloud_power off "$node"
