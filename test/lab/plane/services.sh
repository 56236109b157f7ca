# shellcheck shell=bash
# Sourced by the scripts here: how a controller's services start. Each runs in its node's network namespace, under the
# name SERVICE@NODE. A power cut pulls the cable first, so that no peer sees a connection close.
# shellcheck source=test/lab/nova/env.sh
. "${BASH_SOURCE[0]%/*}/../nova/env.sh"
CONTROLLERS=(ctl1 ctl2 ctl3)

on_node() { nsenter --net="/run/netns/$LAB-$1" -- "${@:2}"; }
start_on() {  # NODE SERVICE [VAR=VALUE...] COMMAND...
    start "$2@$1" XDG_CACHE_HOME="$RUN/cache" nsenter --net="/run/netns/$LAB-$1" -- env "${@:3}"
}
on_all() {  # FUNCTION: for all controllers at once; it fails if one does
    local node pid pids=() rc=0
    for node in "${CONTROLLERS[@]}"; do "$1" "$node" & pids+=($!); done
    for pid in "${pids[@]}"; do wait "$pid" || rc=1; done
    return $rc
}
# Each check starts processes, and the services need the CPUs.
or_nap() { "$@" || { nap 1; false; }; }
await() { wait_for 400 or_nap "$@" || die "still not true after 400 s: $*"; }

sql_on() { mariadb --no-defaults --socket "$RUN/$1/db/socket" --user root --skip-column-names "${@:2}"; }
is_synced() { [[ $(sql_on "$1" -e "show status like 'wsrep_local_state_comment'" 2>/dev/null) = *Synced ]]; }
has_vip() { [ -n "$(on_node "$1" ip -oneline address show to "$VIP")" ]; }
listens() { [ -n "$(on_node "$1" ss -Hltn "sport = :$2")" ]; }
answers() { in_cloud curl -sf --noproxy '*' -m 60 -o /dev/null "http://$1"; }

start_proxy() {
    on_node "$1" sysctl -qw net.ipv4.ip_nonlocal_bind=1
    start_on "$1" haproxy haproxy -db -f "$RUN/etc/haproxy.cfg"
    rm -f "$RUN/$1"/*.pid
    start_on "$1" keepalived keepalived --dont-fork --log-console --no-syslog --vrrp \
        --use-file "$RUN/$1/keepalived.conf" --pid "$RUN/$1/keepalived.pid" --vrrp_pid "$RUN/$1/vrrp.pid"
}
start_broker() {
    start_on "$1" epmd epmd
    await listens "$1" 4369
    start_on "$1" rabbit bash "$RUN/$1/rabbit.sh" rabbitmq-server
    await listens "$1" 5672
}
start_database() {  # NODE [OPTION]
    chown -R nobody "$RUN/$1/db"
    start_on "$1" mariadb PATH="$CACHE/galera:/usr/sbin:/usr/bin" mariadbd --defaults-file="$RUN/$1/my.cnf" "${@:2}"
    await is_synced "$1"
}
# shellcheck disable=SC2046  # script prints an option and its value
start_keystone_and_placement() {
    local ip uwsgi=(uwsgi_python3 --threads 8 --need-app --buffer-size 65535 --disable-logging --add-header 'Connection: close')
    ip=$(node_ip "$1")
    start_on "$1" memcached memcached --user nobody --threads 1 --listen "$ip"
    start_on "$1" keystone OS_KEYSTONE_CONFIG_DIR="$RUN/etc/keystone" OS_KEYSTONE_CONFIG_FILES=keystone.conf \
        "${uwsgi[@]}" --http-socket "$ip:$P_KEYSTONE" $(script keystone-wsgi-public keystone.wsgi.api)
    start_on "$1" placement OS_PLACEMENT_CONFIG_DIR="$RUN/etc/placement" \
        "${uwsgi[@]}" --http-socket "$ip:$P_PLACEMENT" $(script placement-api placement.wsgi.api)
    for ip in "$ip" "$VIP"; do
        await answers "$ip:$P_KEYSTONE/v3"
        await answers "$ip:$P_PLACEMENT/"
    done
}
has_monitors() { [ -e "$DIR/fakemonitor" ]; }
start_monitor() {  # HOST: before its nova-compute
    mkdir -p "$RUN/state/$1/virsh" && "$NOVA/compute.sh" ctl "$1" storage ceph &&
        start_on "$1" monitor "$DIR/fakemonitor" "$DIR/authkey" "$RUN/state/$1"
}
start_nova() {
    local service databases
    for service in conductor scheduler api; do
        databases=nova-top-db; [ $service != conductor ] || databases=nova-db
        spawn "$service@$1" "nova-$service" --config-file "$RUN/etc/nova.conf" --config-file "$RUN/etc/$databases.conf" ||
            die "nova-$service did not start on $1"
    done
    await answers "$(node_ip "$1"):$P_NOVA/"
    await answers "$VIP:$P_NOVA/"
}
