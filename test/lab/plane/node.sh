#!/bin/bash
# node.sh on|off NODE: what a node's power does to its services; power.sh calls it
# node.sh sql NODE QUERY: ask that controller's database node, also while the API is away
# node.sh restart NODE: restart Nova's services there, as an operator would
# shellcheck source=test/lab/plane/services.sh
. "$(dirname "$0")/services.sh"
usage() { sed -n '2,4s/^# //p' "$0" >&2; exit 2; }
[ $# -ge 2 ] || usage
node=$2
need "$node"
has_plane || die "lab $LAB is up without --control-plane"
is_compute_host() { [[ " $COMPUTES " = *" $node "* ]]; }

boot_controller() {
    local position
    sleep $(($(cat "$DIR/nodes/$node/disk/etc-corosync/boot-seconds") - 2))     # the cable comes before corosync
    link_set "$node" up
    start_proxy "$node"
    position=$(on_node "$node" mariadbd --defaults-file="$RUN/$node/my.cnf" --wsrep-recover 2>&1 |
        sed -n 's/.*Recovered position: //p')
    start_database "$node" --wsrep-start-position="$position" &
    start_keystone_and_placement "$node" &
    start_broker "$node"
    start_nova "$node"
}

case $1 in
on) start "boot@$node" "$LABDIR/plane/node.sh" boot "$node" ;;
boot)
    [[ $node != ctl* ]] || boot_controller
    is_compute_host || exit 0
    ! has_monitors || start_monitor "$node"
    exec "$LABDIR/gate.sh" start "$node" ;;
off)
    pid_kill "$RUN/pid/boot@$node"      # first, or it starts more
    for file in "$RUN"/pid/*@"$node"; do pid_kill "$file" & done
    ! is_compute_host || { "$NOVA/compute.sh" kill "$node" && "$NOVA/compute.sh" cut "$node"; } || exit
    wait ;;
restart)
    if [[ $node = ctl* ]]; then
        for service in api conductor scheduler; do stop "$service@$node" KILL; done
        start_nova "$node"
    fi
    ! is_compute_host || { "$NOVA/compute.sh" kill "$node" && "$NOVA/compute.sh" start "$node" --nowait; } ;;
sql) sql_on "$node" nova -e "${3:?a query}" ;;
*) usage ;;
esac
