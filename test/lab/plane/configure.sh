# shellcheck shell=bash
# Sourced by up.sh: the configuration of the lab's Nova, changed to that of three controllers. The timeouts, the pools
# and the kinds of queues are kolla-ansible's.
addresses() {  # FORMAT: for each controller's address, with commas between
    local node
    for node in "${CONTROLLERS[@]}"; do echo "${1/\%s/$(node_ip "$node")}"; done | paste -sd,
}
db() { echo "mysql+pymysql://lab:lab@$VIP/$1"; }
TRANSPORT_URL=rabbit://$(addresses guest:guest@%s:5672)/
REPORT_INTERVAL=10 API_WORKERS=1
# shellcheck source=test/lab/nova/configure.sh
. "$NOVA/configure.sh"

# Of two values of an option, the later one counts.
pools() { printf '[%s]\nconnection_recycle_time = 10\nmax_pool_size = 1\nmax_overflow = 1000\nmax_retries = -1\n' "$@"; }
pools database >>"$RUN/etc/keystone/keystone.conf"
pools placement_database >>"$RUN/etc/placement/placement.conf"
pools database api_database | tee -a "$RUN/etc/nova-db.conf" >>"$RUN/etc/nova-top-db.conf"
tee -a "$RUN/etc/placement/placement.conf" >>"$RUN/etc/nova.conf" <<E
[keystone_authtoken]
memcached_servers = $(addresses %s:11211)
E
cat >>"$RUN/etc/nova.conf" <<'E'
[DEFAULT]
osapi_compute_listen = $my_ip
E
# Debian 12's oslo.messaging cannot replicate the queues for replies and fanouts.
! grep -q rabbit_stream_fanout /usr/lib/python3/dist-packages/oslo_messaging/_drivers/impl_rabbit.py ||
    cat >>"$RUN/etc/nova.conf" <<E
[oslo_messaging_rabbit]
use_queue_manager = true
rabbit_stream_fanout = true
rabbit_transient_quorum_queue = true
rabbit_qos_prefetch_count = 50
E

backends() {  # PORT [OPTION FOR ALL BUT THE FIRST]
    local node option=
    echo "    bind $VIP:$1"
    for node in "${CONTROLLERS[@]}"; do echo "    server $node $(node_ip "$node"):$1 $option"; option=${2:-}; done
}
cat >"$RUN/etc/haproxy.cfg" <<E
global
    maxconn 400
    nbthread 1
    log stdout format iso local0
defaults
    log global
    mode http
    option httplog
    option redispatch
    retries 3
    balance roundrobin
    timeout http-request 10s
    timeout http-keep-alive 10s
    timeout connect 10s
    timeout check 10s
    timeout queue 1m
    timeout client 1m
    timeout server 1m
    default-server check inter 2000 rise 2 fall 5
listen keystone
$(backends "$P_KEYSTONE")
listen nova
$(backends "$P_NOVA")
listen placement
$(backends "$P_PLACEMENT")
listen mariadb
    mode tcp
    option tcplog
    option dontlog-normal
    option tcpka
    option mysql-check user haproxy post-41
    timeout client 1h
    timeout server 1h
$(backends 3306 backup)
E
echo '[].' >"$RUN/rabbit/enabled_plugins"

configure_controller() {
    local ip home=$RUN/$1
    ip=$(node_ip "$1")
    mkdir -p "$home/db/data"
    cat >"$home/my.cnf" <<E
[mysqld]
user = nobody
datadir = $home/db/data
socket = $home/db/socket
pid-file = $home/db/pid
bind-address = $ip
skip-name-resolve
max_connections = 1000
max_connect_errors = 1000000
character-set-server = utf8mb3
innodb_log_file_size = 64M
innodb_doublewrite = 0
innodb_flush_method = nosync
innodb_flush_log_at_trx_commit = 2
innodb_autoinc_lock_mode = 2
binlog_format = ROW
wsrep_on = ON
wsrep_provider = /usr/lib/galera/libgalera_smm.so
wsrep_sst_method = rsync
wsrep_cluster_address = gcomm://$(addresses %s)
wsrep_node_name = $1
wsrep_node_address = $ip
E
    cat >"$home/keepalived.conf" <<E
vrrp_instance vip {
    interface eth0
    virtual_router_id 51
    state BACKUP
    nopreempt
    priority $((4 - ${1#ctl}))
    advert_int 1
    virtual_ipaddress {
        $VIP dev eth0
    }
}
E
    cat >"$home/rabbit.conf" <<E
listeners.tcp.default = $ip:5672
loopback_users.guest = false
vm_memory_high_watermark.absolute = 1GB
cluster_partition_handling = pause_minority
cluster_formation.peer_discovery_backend = classic_config
cluster_formation.classic_config.nodes.1 = rabbit@$(node_ip ctl1)
E
    cat >"$home/rabbit.sh" <<E
export HOME=$RUN/rabbit RABBITMQ_CONF_ENV_FILE=/dev/null RABBITMQ_CONFIG_FILE=$home/rabbit
export RABBITMQ_NODENAME=rabbit@$ip RABBITMQ_USE_LONGNAME=true RABBITMQ_MNESIA_BASE=$home/mnesia
export RABBITMQ_LOG_BASE=$RUN/log RABBITMQ_ENABLED_PLUGINS_FILE=$RUN/rabbit/enabled_plugins
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none"
exec "/usr/lib/rabbitmq/bin/\$@"
E
}
on_all configure_controller
