#!/bin/bash
# gate.sh on|off: from now on nova-compute of a compute host that is powered on starts
# behind the gate, as with the systemd drop-in, or at once.
# gate.sh start NODE [HOST]: like the drop-in, run the gate, then nova-compute. Like
# nova-evac-restart@.service, then restart nova-compute whenever the record asks for it.
. "$(dirname "$0")/cluster/lib.sh"
need
compute() {  # compute start|stop NODE
    case $(cloud) in
    novasim) in_cloud curl -sS --noproxy '*' -m 10 -f -X POST -H 'Content-Type: application/json' \
                 -d "{\"compute\":\"$1\"}" "http://$CLOUD_IP:5000/control/hosts/$2";;
    nova)    "$LABDIR/nova/compute.sh" "$1" "$2" --nowait;;
    esac
}
case ${1:-} in
on)  touch "$DIR/gated";;
off) rm -f "$DIR/gated";;
start)
    host=${3:-$2}
    "$LABDIR/exec.sh" "$2" nova-evac gate --host "$host" --timeout 15m || exit
    compute start "$host"
    while "$LABDIR/exec.sh" "$2" nova-evac gate --host "$host" --await-restart; do
        compute stop "$host" && compute start "$host"
    done;;
*)  die "usage: gate.sh on|off|start NODE";;
esac
