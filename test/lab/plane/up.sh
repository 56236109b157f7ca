#!/bin/bash
# up.sh separate|hyperconverged [old]: for ../up.sh, start the control plane on the controllers of a cluster without
# resources, and protect three compute hosts as the manual recommends. They are the remote nodes, or the controllers
# themselves. ctl1 gets the virtual IP and the active database node. "old" gives oslo.messaging the fault of 14.0.0.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
if [ "$1" = separate ]; then echo compute-{1,2,3}; else echo ctl{1,2,3}; fi >"$DIR/plane"
echo 3 >"$DIR/brokers"
# shellcheck source=test/lab/plane/services.sh
. "$LABDIR/plane/services.sh"
inside "$0" "$@"
api_has_server || die "the control plane needs a Nova before 34, whose API has a server of its own"
# shellcheck source=test/lab/plane/configure.sh
. "$LABDIR/plane/configure.sh"
[ "${2:-}" != old ] || touch "$RUN/old-messaging"

# The seed is that of a lab with four compute hosts and one controller.
seed_changes() {
    local host n=0
    cat <<E
create user lab@'%' identified by 'lab'; grant all on *.* to lab@'%'; create user haproxy@'%';
update nova_api.cell_mappings set database_connection = if(name = 'cell0', '$(db nova_cell0)', '$(db nova)');
update nova_api.cell_mappings set transport_url = '$TRANSPORT_URL' where name != 'cell0';
update keystone.endpoint set url = regexp_replace(url, '//[0-9.]+:', '//$STUB_IP:');
update keystone.endpoint set url = replace(url, '$STUB_IP', '$VIP') where url regexp ':($P_KEYSTONE|$P_NOVA|$P_PLACEMENT)';
delete from nova_cell0.services;
delete from nova.services where host in ('controller', 'compute-4');
update nova.services set last_seen_up = null;
delete from nova.compute_nodes where host = 'compute-4';
delete from nova_api.host_mappings where host = 'compute-4';
delete from placement.inventories
    where resource_provider_id = (select id from placement.resource_providers where name = 'compute-4');
E
    for host in $COMPUTES; do
        n=$((n + 1))
        echo "update nova.compute_nodes set hypervisor_hostname = '$host' where host = 'compute-$n';"
        printf "update %s set host = '$host' where host = 'compute-$n';\n" nova.{services,compute_nodes} nova_api.host_mappings
        echo "update placement.resource_providers set name = '$host' where name = 'compute-$n';"
    done
}
all_report() { [ "$(sql_on ctl1 -e "select count(last_seen_up) from nova.services where topic = 'compute'")" = 3 ]; }
join_broker() { [ "$1" = ctl1 ] || start_broker "$1"; }

{ start_broker ctl1 && on_all join_broker; } & brokers=$!
start_helpers || die "launch.py did not start"
{ cp -a "$(seed)/keystone" "$RUN/" && cp -a "$(seed)/mysql/." "$RUN/ctl1/db/data"; } || die "the seed was not copied"
start_database ctl1 --wsrep-new-cluster
seed_changes | sql_on ctl1 || die "the seed was not adapted"
start_proxy ctl1
await has_vip ctl1
on_all start_keystone_and_placement & apis=$!
for node in ctl2 ctl3; do start_database $node; start_proxy $node; done
# A quorum queue has members only on the nodes that are in the cluster when it is declared.
wait $brokers && wait $apis && on_all start_nova || exit
for host in $COMPUTES; do
    sql_on ctl1 -e "select uuid from nova.compute_nodes where host = '$host'" |
        install -D /dev/stdin "$RUN/state/$host/compute_id"
    ! has_monitors || start_monitor "$host" || exit
    "$NOVA/compute.sh" start "$host" --nowait || exit
done

{
    echo "property stonith-enabled=true dc-deadtime=20s"
    for node in $(nodes); do
        echo "primitive bmc-$node stonith:fence_lab params plug=$node pcmk_host_list=$node op monitor interval=60s timeout=20s"
        [[ $node = ctl* ]] || echo "primitive $node ocf:pacemaker:remote params server=$(node_ip "$node")"
    done
} >"$DIR/plane.crm"
"$LABDIR/load.sh" "$DIR/plane.crm" || exit
await all_report
for node in "${CONTROLLERS[@]}"; do
    disk=$DIR/nodes/$node/disk
    install -m 600 "$RUN/etc/nova.conf" "$disk/root/nova.conf"
    install -m 600 /dev/stdin "$disk/root/password" <<<"$ADMIN_PASS"
    echo 180 >"$disk/etc-corosync/boot-seconds"     # a server's firmware: see node-init
done
settings=(); has_monitors || settings=(--set instance_monitor=no)
"$LABDIR/exec.sh" ctl1 nova-evac setup --apply --yes --auth-url "$(auth_url nova)" --username admin --project-name admin \
    --password-file /root/password --transport-url-file /root/nova.conf "${settings[@]}" --save /root/undo.xml || exit
for host in $COMPUTES; do "$LABDIR/exec.sh" "$host" nova-evac gate --announce || exit; done
has_vip ctl1 || die "ctl1 has lost the virtual IP"
