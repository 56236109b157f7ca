#!/bin/bash
# monitor.sh start|stop NODE... - the instance monitor of nodes with a fake hypervisor, or with novasim's (up.sh --monitors)
# It is a process of its node, and so hangs and dies with it, but it sees this machine's files. A boot does not start it.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/cluster/lib.sh"
[[ $# -gt 1 && $1 =~ ^(start|stop)$ ]] || die "usage: monitor.sh start|stop NODE..."
action=$1
shift
for node; do
    need "$node"
    node_init=$(node_pid "$node") || die "$node has no power"
    state=$DIR/nova/state/$node key=$DIR/authkey-$node # fakemonitor finds the lab beside its key
    command="$DIR/fakemonitor $key $state"
    running=$(pgrep --ns "$node_init" --nslist pid --full --exact "$command")
    if [[ $action = stop && $running ]]; then
        kill "$running"
        wait_for 10 test ! -e "/proc/$running/fd/0" || die "the monitor of $node does not stop"
    elif [[ $action = start && ! $running ]]; then
        mkdir -p "$state" && ln -sf "$DIR/nodes/$node/disk/etc-pacemaker/authkey" "$key" || exit
        # The node's init adopts it. A parent outside would stop with it, and keep the node from ending.
        detached "$DIR/nodes/$node/monitor.log" nsenter --target "$node_init" --net --pid -- \
            setsid --fork "$DIR/fakemonitor" "$key" "$state"
    fi
done
