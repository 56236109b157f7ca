#!/bin/bash
# before.sh on|off: on the controllers the agents of before answer from now on, or nova-evac does
# again: the real fence_compute and fence_evacuate, and a stand-in for NovaEvacuate.
. "$(dirname "$0")/cluster/lib.sh"
[ -d "$DIR/nodes" ] || die "lab $LAB is not up"
on() {  # on NODE
    local disk=$DIR/nodes/$1/disk
    mkdir -p "$disk/var-log/nova" "$disk/root/before/sbin" "$disk/root/before/ocf/openstack" &&
    cp "$LABDIR/cluster/before/sitecustomize.py" /usr/sbin/fence_compute /usr/sbin/fence_evacuate "$disk/root/before/" &&
    cp "$LABDIR/cluster/before/fence" "$disk/root/before/sbin/fence_compute" &&
    cp "$LABDIR/cluster/before/fence" "$disk/root/before/sbin/fence_evacuate" &&
    cp "$LABDIR/cluster/before/NovaEvacuate" "$disk/root/before/ocf/openstack/" &&
    "$LABDIR/exec.sh" "$1" sh -c 'mount -t overlay -o lowerdir=/root/before/sbin:/usr/sbin overlay /usr/sbin &&
        mount -t overlay -o lowerdir=/root/before/ocf:/usr/lib/ocf/resource.d overlay /usr/lib/ocf/resource.d'
}
off() { "$LABDIR/exec.sh" "$1" umount --lazy /usr/sbin /usr/lib/ocf/resource.d; }
case ${1:-} in on|off) ;; *) die "usage: before.sh on|off";; esac
for x in $(nodes | grep ^ctl); do "$1" "$x" || die "$1 failed on $x"; done
