#!/bin/bash
# replace.sh NODE - put a new machine in a node's place, and boot it. It has the same name, address and BMC, and a disk
# fresh from the image.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
node=${1:?usage: replace.sh NODE}
need "$node"
has_systemd || die "lab $LAB has no machines with systemd"
"$LABDIR/power.sh" off "$node" || exit
rm -rf "${DIR:?}/nodes/$node"/{disk,work,containers,firmware}
machine_define "$node" "$(node_ip "$node")"
"$LABDIR/power.sh" on "$node"
