#!/bin/bash
# host.sh exec HOST COMMAND...: run a command on a hypervisor, such as virsh list --all
# host.sh on|off HOST: boot the hypervisor of a node that has power, without nova-compute; or end it
# and its guests as a power cut does, while the node runs on. nova/compute.sh calls both.
# host.sh unmount|mount HOST: take the shared directory from a running hypervisor, also for its next
# boots, or give it back. Its guests keep their open disks.
. "$(dirname "$0")/env.sh"
[ $# -ge 2 ] || usage
command=$1 host=$2 state=$REAL/$2; shift 2
need "$host"
[ -d "$REAL" ] || die "lab $LAB has no real guests: test/lab/guests/up.sh"
booted_or_dead() { [ -e "$state/booted" ] || ! pid_alive "$state/unshare.pid"; }
instances=/var/lib/nova/instances
on_host() { "$GUESTS/host.sh" exec "$host" "$@"; }
is_mounted() { on_host test $instances -ef "$REAL/shared"; }
case $command in
exec)
    pid_alive "$state/pid" || die "the hypervisor of $host is off"
    # nsenter has to outlast a SIGTERM to its process group: its end says that the command has ended.
    exec env --ignore-signal=TERM nsenter -t "$ALIVE" -m -u -i -n -p -- env --default-signal=TERM "$@";;
on)
    mkdir -p "$state"
    if ! pid_alive "$state/pid"; then
        node=$(node_pid "$host") || die "$host has no power"
        rm -f "$state/booted"
        detached "$RUN/log/$host-console.log" nsenter -t "$node" -u -i -n -p -- \
            unshare --mount --pid --fork --kill-child --propagation private "$GUESTS/host-init" "$host"
        pid_save "$state/unshare.pid" "$LAST"
    fi
    wait_for 600 booted_or_dead && pid_alive "$state/pid" ||
        die "the hypervisor of $host did not boot:" "$(tail -n 5 "$RUN/log/$host-console.log")";;
off)
    pid_kill "$state/pid" KILL 60;;
unmount)
    "$NOVA/compute.sh" ctl "$host" own_disks yes && { ! is_mounted || on_host umount --lazy $instances; };;
mount)
    "$NOVA/compute.sh" ctl "$host" own_disks - && { is_mounted || on_host mount --bind "$REAL/shared" $instances; };;
*)  usage;;
esac
