#!/bin/bash
# ovn.sh up: for up.sh, the real Neutron with OVN in place of the stub. Its one network is flat,
# 10.99.0.0/24, and the cloud's namespace is 10.99.0.1 there.
# ovn.sh join HOST: for host-init, Open vSwitch and ovn-controller
. "$(dirname "$0")/env.sh"
OVN=$REAL/ovn NORTH=tcp:$CLOUD_IP:6641 SOUTH=tcp:$CLOUD_IP:6642
[ "${1:-}" = join ] || inside "$0" "$@"
set -e

start_ovn() {
    local dirs=(OVN_RUNDIR="$OVN" OVS_RUNDIR="$OVN")
    for db in nb sb; do ovsdb-tool create "$OVN/$db.db" "/usr/share/ovn/ovn-$db.ovsschema"; done
    start ovn-nb "${dirs[@]}" ovsdb-server --remote="ptcp:${NORTH##*:}:$CLOUD_IP" "$OVN/nb.db"
    start ovn-sb "${dirs[@]}" ovsdb-server --remote="ptcp:${SOUTH##*:}:$CLOUD_IP" "$OVN/sb.db"
    start ovn-northd "${dirs[@]}" ovn-northd --ovnnb-db="$NORTH" --ovnsb-db="$SOUTH"
}

start_neutron() {
    cat >"$OVN/api-paste.ini" <<C
[composite:neutron]
use = egg:Paste#urlmap
/: versions
/v2.0: api
[app:versions]
paste.app_factory = neutron.pecan_wsgi.app:versions_factory
[pipeline:api]
pipeline = activations token context extensions v2
[filter:activations]
paste.filter_factory = activations:filter_factory
[filter:token]
paste.filter_factory = keystonemiddleware.auth_token:filter_factory
[filter:context]
paste.filter_factory = neutron.auth:NeutronKeystoneContext.factory
[filter:extensions]
paste.filter_factory = neutron.api.extensions:plugin_aware_extension_middleware_factory
[app:v2]
paste.app_factory = neutron.api.v2.router:APIRouter.factory
C
    cat >"$OVN/neutron.conf" <<C
[DEFAULT]
core_plugin = ml2
# There are no routers, but without this plugin Neutron fails after a minute: "HashRing is empty".
service_plugins = ovn-router
bind_port = $P_NEUTRON
api_workers = 1
rpc_workers = 0
rpc_state_report_workers = 0
api_paste_config = $OVN/api-paste.ini
state_path = $OVN
transport_url = rabbit://guest:guest@127.0.0.1:$P_RABBIT/
[database]
connection = $(database neutron)
[oslo_concurrency]
lock_path = $OVN
[keystone_authtoken]
$(service_login)
[nova]
$(service_login)
[ml2]
type_drivers = flat,geneve
tenant_network_types = geneve
mechanism_drivers = ovn
extension_drivers = port_security
[ml2_type_geneve]
vni_ranges = 1:100
max_header_size = 38
[ovn]
ovn_nb_connection = $NORTH
ovn_sb_connection = $SOUTH
dns_servers = 10.99.0.1
C
    sql -e 'create database neutron character set utf8mb3'
    $PY -c "$(main_of neutron.db.migration.cli)" --config-file "$OVN/neutron.conf" upgrade heads >"$RUN/log/neutron-sync.log" 2>&1
    stop neutron KILL
    start neutron XDG_CACHE_HOME="$RUN/cache" PYTHONPATH="$GUESTS/py" \
        $PY -c "$(main_of neutron.cmd.eventlet.server)" --config-file "$OVN/neutron.conf"
    wait_http "$P_NEUTRON" / 600 neutron
}

up() {
    mkdir -p "$OVN"
    start_ovn
    start_neutron
    $PY "$GUESTS/py/servers.py" network
    ip addr add 10.99.0.1/24 dev eth0
    printf '[os_vif_ovs]\novsdb_connection = unix:/run/openvswitch/db.sock\n' >"$REAL/nova.d/ovn.conf"
}

# The userspace datapath makes a new tap promiscuous just when libvirt brings it up. Both rewrite all
# of its flags, so the tap can end up down, and its guest without a network.
keep_taps_up() {
    ip -oneline monitor link | while read -r _ name flags _; do
        [[ $name != tap* || $flags != *PROMISC* || $flags == *,UP* ]] || ip link set "${name%:}" up || :
    done
}

# The kernel's datapath drops a tap that is deleted, and opens the next one of that name. The
# userspace datapath goes on reading the old one. That shows where a port outlasts its tap, as after
# the removal of a leftover guest. A new number has Open vSwitch drop the tap, and keep the port.
drop_deleted_taps() {
    ip -oneline monitor link | while read -r event index name _; do
        [[ $event != Deleted || $name != tap* ]] ||
            ovs-vsctl --if-exists set interface "${name%:}" ofport_request=$((1000 + ${index%:})) || :
    done
}

# Open vSwitch runs in user space, and needs nothing of the kernel but tun. It shares the node's
# eth0 through a packet socket, so the node keeps its address there.
join() {
    local db=/var/lib/openvswitch/lab.db
    mkdir -p /run/{openvswitch,ovn} /var/lib/openvswitch /var/log/{openvswitch,ovn}
    [ -e $db ] || ovsdb-tool create $db /usr/share/openvswitch/vswitch.ovsschema
    ovsdb-server --detach --pidfile --log-file --remote=punix:/run/openvswitch/db.sock $db
    ovs-vsctl --no-wait init \
        -- set open . external_ids:system-id="$1" external_ids:hostname="$1" external_ids:ovn-remote="$SOUTH" \
           external_ids:ovn-encap-type=geneve external_ids:ovn-encap-ip="$(node_ip "$1")" \
           external_ids:ovn-bridge-datapath-type=netdev external_ids:ovn-bridge-mappings=lab:br-lab \
        -- --may-exist add-br br-int -- set bridge br-int datapath_type=netdev fail_mode=secure \
        -- --may-exist add-br br-lab -- set bridge br-lab datapath_type=netdev \
        -- --may-exist add-port br-lab eth0
    keep_taps_up &
    drop_deleted_taps &
    ovs-vswitchd --detach --pidfile --log-file
    [ ! -e /etc/lab-no-ovn-controller ] || return 0     # a test has disabled it
    ovn-controller --detach --pidfile --log-file
    # Neutron 21 reads the mappings from external_ids, and OVN 23.03 writes them to other_config.
    ovn-sbctl --db="$SOUTH" --timeout=300 wait-until chassis "$1" -- set chassis "$1" external_ids:ovn-bridge-mappings=lab:br-lab
}

case ${1:-} in
up)   up;;
join) join "${2:?host}";;
*)    usage;;
esac
