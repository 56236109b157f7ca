#!/bin/bash
# cluster.sh off|new: replace the cluster of a lab with three controllers and four remote nodes, and leave
# the cloud as it is.
#   off  all nodes lose their power, their disks and the event logs of their BMCs
#   new  they boot, and form a cluster without resources
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
need ctl1
off() (  # off NODE
    power_lock "$1"
    node_off "$1" && rm -rf "${DIR:?}/nodes/$1"/{disk,bmc-log}
)
formed() {
    local state
    state=$("$LABDIR/exec.sh" ctl1 timeout 5 crm_mon -1 --output-as=xml 2>/dev/null) &&
        [ "$(grep -c '<node name="ctl.* online="true".* pending="false"' <<<"$state")" = 3 ] &&
        grep -q '<current_dc present="true".* with_quorum="true"' <<<"$state"
}
case ${1:-} in
off)    # The controllers go first, or they would power the others on.
    for node in ctl{1..3} compute-{1..4}; do off "$node" || die "$node will not die"; done
    rm -rf "${DIR:?}/agents" ;;
new)
    "$LABDIR/cluster/define.sh" 3 4 || die "could not define the nodes"
    for node in $(nodes); do node_on "$node" || die "$node did not start"; done
    wait_for 300 formed || die "the cluster did not form in 300 s" ;;
*)  die "usage: cluster.sh off|new" ;;
esac
