#!/bin/bash
# configure.sh TIMERS FENCING: load a configuration without nova-evac into an empty cluster (up.sh --ipmi).
# TIMERS of the remote nodes are tripleo; kolla (kolla-ansible's); or tuned, with the monitor of nova-evac setup.
# FENCING is none; ipmi; or novaevacuate, which adds fence_compute and the stand-in for NovaEvacuate (before.sh).
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
need ctl1
usage() { die "usage: configure.sh tuned|tripleo|kolla none|ipmi|novaevacuate"; }
# tuned keeps TripleO's other timers. With setup's, a reconnection fails within 20 s of the fencing. That erases the
# node attribute by which NovaEvacuate would take up an unfinished evacuation. poll is how often it reads that.
case ${1:-} in
tuned)   timers='reconnect_interval=60 op start interval=0 timeout=60s op monitor interval=3s timeout=10s' poll=1s ;;
tripleo) timers='reconnect_interval=60 op start interval=0 timeout=60s op monitor interval=20s' poll=10s ;;
kolla)   timers='op monitor interval=60s timeout=30s' poll=10s ;;
*)       usage ;;
esac

remotes() {
    for n in 1 2 3 4; do echo "primitive compute-$n ocf:pacemaker:remote params server=@NET@.10$n $timers"; done
}
# A fenced host stays off, as under nova-evac.
ipmi() {
    echo 'property stonith-enabled=true stonith-action=off concurrent-fencing=true load-threshold=0%'
    for node in $(nodes); do
        address=$(node_ip "$node")
        echo "primitive ipmi-$node stonith:fence_ipmilan params ip=@NET@.254 ipport=$((7000 + ${address##*.}))" \
            "username=fence password_script=/usr/sbin/ipmi-password lanplus=1" \
            "pcmk_host_list=$node op monitor interval=60s"
    done
}
novaevacuate() {
    cat <<C
primitive fence-nova stonith:fence_compute params auth_url=@AUTH_URL@ login=admin passwd=secret tenant_name=admin \
    record_only=1 pcmk_host_list=compute-1,compute-2,compute-3,compute-4 op monitor interval=60s timeout=180s
primitive nova-evacuate ocf:openstack:NovaEvacuate params auth_url=@AUTH_URL@ username=admin password=secret \
    tenant_name=admin op monitor interval=$poll timeout=600s
location nova-evacuate-on-controllers nova-evacuate resource-discovery=never rule -inf: #kind ne cluster
fencing_topology $(for n in 1 2 3; do echo -n "ctl$n: ipmi-ctl$n "; done) \
    $(for n in 1 2 3 4; do echo -n "compute-$n: ipmi-compute-$n,fence-nova "; done)
C
}

case ${2:-} in
none)         remotes ;;
ipmi)         remotes; ipmi ;;
novaevacuate) "$LABDIR/before.sh" on >&2 || exit; remotes; ipmi; novaevacuate ;;
*)            usage ;;
esac >"$DIR/peer.crm"
exec "$LABDIR/load.sh" "$DIR/peer.crm"
