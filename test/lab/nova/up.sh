#!/bin/bash
# up.sh [--reseed|--seed-only]: a real Nova on fake hypervisors, in the network namespace of the
# lab's cloud. The first run bootstraps (database schemas, keystone, cells, catalogue,
# flavors) and keeps the result in SEED; later runs copy it. --seed-only ends once there is a seed.
. "$(dirname "$0")/env.sh"
inside "$0" "$@"
SEED=$(seed)
[ "${1:-}" != --reseed ] || rm -rf "$SEED"
T0=${EPOCHREALTIME/./}
say() { local d=$(( ${EPOCHREALTIME/./} - T0 )); printf "nova: %4d.%ds %s\n" $((d/1000000)) $((d/100000%10)) "$*"; }
die() { say "FAILED: $*" >&2; exit 1; }
if [ -n "$(ls "$RUN/pid" 2>/dev/null)" ]; then echo "nova/up.sh: already up" >&2; exit 1; fi
SOCK=$RUN/mysql.sock
# Of labs that start together, one makes the seed, and the others wait for it.
exec 6>"$SEED.lock"; flock 6 || die "lock of the seed"
FRESH=1; [ -d "$SEED/mysql" ] && FRESH=0 && touch "$SEED" && exec 6>&-
find "$CACHE" -maxdepth 1 -name 'seed*' -mtime +1 -exec rm -rf {} +      # unused for two days
[ "$FRESH ${1:-}" != "0 --seed-only" ] || exit 0

# ---- configuration -------------------------------------------------------------------------
# the cell's database has an account of its own, so that it alone can be away (control.sh)
db() { local as=lab; [ "$1" != nova ] || as=cell; echo "mysql+pymysql://$as:lab@localhost/$1?unix_socket=$SOCK"; }
TRANSPORT_URL=rabbit://$(for n in $(seq "$(brokers)"); do echo "guest:guest@127.0.0.1:$(broker_port "$n")"; done | paste -sd,)/
. "$NOVA/configure.sh"
cat >"$RUN/etc/my.cnf" <<E
[mysqld]
user = root
datadir = $RUN/mysql
socket = $SOCK
pid-file = $RUN/mysql.pid
skip-networking
skip-log-bin
skip-name-resolve
max_connections = 500
innodb_buffer_pool_size = 256M
innodb_log_file_size = 64M
innodb_flush_log_at_trx_commit = 0
innodb_doublewrite = 0
innodb_flush_method = nosync
performance_schema = off
character-set-server = utf8mb3
E
cat >"$RUN/etc/rabbit-common.conf" <<E
loopback_users.guest = false
log.file.level = warning
vm_memory_high_watermark.absolute = 1GB
disk_free_limit.absolute = 50MB
E
[ "$(brokers)" = 1 ] || cat >>"$RUN/etc/rabbit-common.conf" <<E
cluster_partition_handling = pause_minority
cluster_formation.peer_discovery_backend = classic_config
cluster_formation.classic_config.nodes.1 = novalab@localhost
E

# ---- RabbitMQ (as root, own node name, own epmd) ---------------------------------------------
cat >"$RUN/etc/rabbit.sh" <<E
export HOME=$RUN/rabbit RABBITMQ_NODENAME=novalab@localhost
export RABBITMQ_CONF_ENV_FILE=/dev/null
export RABBITMQ_MNESIA_BASE=$RUN/rabbit/mnesia RABBITMQ_LOG_BASE=$RUN/log
export RABBITMQ_ENABLED_PLUGINS_FILE=$RUN/rabbit/enabled_plugins
export RABBITMQ_NODE_IP_ADDRESS=0.0.0.0 RABBITMQ_NODE_PORT=$P_RABBIT
export ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=$P_EPMD
export RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-kernel inet_dist_use_interface {127,0,0,1} +S 2:2 +sbwt none +sbwtdcpu none +sbwtdio none"
E
echo '[].' >"$RUN/rabbit/enabled_plugins"
start epmd /usr/bin/epmd -port "$P_EPMD" -address 127.0.0.1
wait_port "$P_EPMD" 60 epmd || die epmd
# One after the other, since each joins the first.
( for n in $(seq "$(brokers)"); do "$NOVA/broker.sh" start "$n" || exit; done ) 6>&- & rabbit=$!

# ---- MariaDB (socket only) -------------------------------------------------------------------
if [ $FRESH = 1 ]; then
    mariadb-install-db --no-defaults --user=root --datadir="$RUN/mysql" --skip-test-db \
        --auth-root-authentication-method=normal >"$RUN/log/mysql-install.log" 2>&1 || die mariadb-install-db
else
    cp -a "$SEED/mysql" "$RUN/mysql"; cp -a "$SEED/keystone" "$RUN/keystone"
fi
start mariadb /usr/sbin/mariadbd --defaults-file="$RUN/etc/my.cnf"
for i in $(seq 1200); do sql -e 'select 1' >/dev/null 2>&1 && break; alive mariadb || break; sleep 0.1; done
sql -e 'select 1' >/dev/null || { tail -5 "$RUN/log/mariadb.log" >&2; die "mariadb does not answer in 120 s"; }
# the seed names the socket, the brokers and the address of the lab that made it
[ $FRESH = 1 ] || sql -e "
    update nova_api.cell_mappings set database_connection = if(name = 'cell0', '$(db nova_cell0)', '$(db nova)');
    update nova_api.cell_mappings set transport_url = '$TRANSPORT_URL' where name != 'cell0';
    update keystone.endpoint set url = regexp_replace(url, '//[0-9.]+:', '//$CLOUD_IP:')" || die "what the seed names"
sql -e "create or replace user cell@localhost identified by 'lab'; grant all on nova.* to cell@localhost" || die "account of the cell"
say "mariadb up"

start_helpers || die launch

NM() { $PY "$NOVA/py/launch.py" nova-manage --config-file "$RUN/etc/nova.conf" --config-file "$RUN/etc/nova-db.conf" "$@"; }
if [ $FRESH = 1 ]; then
    { for d in keystone placement nova_api nova nova_cell0 glance; do
        echo "create database $d character set utf8mb3;"; done
      echo "create user lab@localhost identified by 'lab'; grant all on *.* to lab@localhost;"; } | sql || die databases
    mkdir -p "$RUN/keystone"; chmod 700 "$RUN/keystone"
    KM() { keystone-manage --config-file "$RUN/etc/keystone/keystone.conf" "$@"; }
    ( KM db_sync && KM fernet_setup --keystone-user root --keystone-group root &&
      KM credential_setup --keystone-user root --keystone-group root &&
      KM bootstrap --bootstrap-password "$ADMIN_PASS" --bootstrap-region-id RegionOne \
        --bootstrap-admin-url "http://$CLOUD_IP:$P_KEYSTONE/v3" --bootstrap-public-url "http://$CLOUD_IP:$P_KEYSTONE/v3" \
        --bootstrap-internal-url "http://$CLOUD_IP:$P_KEYSTONE/v3" ) >"$RUN/log/keystone-sync.log" 2>&1 & k=$!
    placement-manage --config-file "$RUN/etc/placement/placement.conf" db sync >"$RUN/log/placement-sync.log" 2>&1 & p=$!
    ( NM api_db sync && NM cell_v2 map_cell0 --database_connection "$(db nova_cell0)" &&
      NM cell_v2 create_cell --name cell1 && NM db sync ) >"$RUN/log/nova-sync.log" 2>&1 & n=$!
    wait $k || die "keystone db_sync (log/keystone-sync.log)"; say "keystone bootstrapped"
    wait $p || die "placement db sync"; wait $n || die "nova db sync"; say "schemas made"
fi

# ---- keystone, placement: under uwsgi --------------------------------------------------------
wsgi keystone "$P_KEYSTONE" "$(script keystone-wsgi-public keystone.wsgi.api)" \
    OS_KEYSTONE_CONFIG_DIR="$RUN/etc/keystone" OS_KEYSTONE_CONFIG_FILES=keystone.conf
wsgi placement "$P_PLACEMENT" "--processes 2 $(script placement-api placement.wsgi.api)" \
    OS_PLACEMENT_CONFIG_DIR="$RUN/etc/placement"
wait_http "$P_KEYSTONE" /v3 240 keystone || die keystone
wait_http "$P_PLACEMENT" / 240 placement || die placement
say "keystone and placement answer"
if [ $FRESH = 1 ]; then
    $PY - "$CLOUD_IP" "$P_NOVA" "$P_PLACEMENT" "$P_GLANCE" "$P_NEUTRON" "$P_CINDER" <<'E' || die "catalogue"
import os, sys, lab
ip, pn, pp, pg, pq, pc = sys.argv[1:]
c = lab.Cloud(); K = os.environ['OS_AUTH_URL']
def post(path, body):
    r = c.call('POST', path, body, mv=None, base=K); assert r.code == 201, (path, r.code, r); return r
for typ, name, url in (('compute', 'nova', 'http://%s:%s/v2.1' % (ip, pn)),
                       ('placement', 'placement', 'http://%s:%s' % (ip, pp)),
                       ('image', 'glance', 'http://%s:%s' % (ip, pg)),
                       ('network', 'neutron', 'http://%s:%s' % (ip, pq)),
                       ('volumev3', 'cinder', 'http://%s:%s/v3/%%(project_id)s' % (ip, pc))):
    s = post('/services', {'service': {'type': typ, 'name': name}})['service']['id']
    for i in ('public', 'internal', 'admin'):
        post('/endpoints', {'endpoint': {'service_id': s, 'interface': i, 'url': url, 'region_id': 'RegionOne'}})
p = post('/projects', {'project': {'name': 'service', 'domain_id': 'default'}})['project']['id']
u = post('/users', {'user': {'name': 'nova', 'password': os.environ['OS_PASSWORD'], 'domain_id': 'default'}})['user']['id']
roles = {r['name']: r['id'] for r in c.call('GET', '/roles', mv=None, base=K)['roles']}
if 'service' not in roles:
    roles['service'] = post('/roles', {'role': {'name': 'service'}})['role']['id']
for r in ('admin', 'service'):
    assert c.call('PUT', '/projects/%s/users/%s/roles/%s' % (p, u, roles[r]), mv=None, base=K).code == 204
E
    say "catalogue made"
fi

# ---- nova --------------------------------------------------------------------------------------
mkdir -p "$RUN/state/controller"
servers="conductor scheduler"
if api_has_server; then servers+=" api"; else api_under_wsgi; fi
# A quorum queue has members only on the nodes that are in the cluster when it is declared.
wait $rabbit || die rabbit
for s in $servers; do
    databases=nova-top-db; [ "$s" != conductor ] || databases=nova-db
    spawn nova-$s nova-$s --config-file "$RUN/etc/nova.conf" --config-file "$RUN/etc/$databases.conf" || die nova-$s
done
wait_port "$P_NOVA" 240 nova-api || die nova-api
say "nova-api answers"
SINCE=$(date -u -d "$(cat "$DIR/clock") seconds" +%Y-%m-%dT%H:%M:%S)
for c in $COMPUTES; do "$NOVA/compute.sh" start "$c" --nowait || die "$c"; done
if [ $FRESH = 1 ]; then
    $PY - <<'E' || die flavors
import lab
c = lab.Cloud()
for i, (n, v, m, d) in enumerate((('m1.tiny', 1, 512, 1), ('m1.small', 1, 2048, 20), ('m1.huge', 900, 700000, 1)), 1):
    r = c.call('POST', '/flavors', {'flavor': {'id': str(i), 'name': n, 'vcpus': v, 'ram': m, 'disk': d}})
    assert r.code == 200, (r.code, r)
E
fi
$PY - "$SINCE" $COMPUTES <<'E' || die computes
import sys, lab
# 'up' alone may be the seed's heartbeat, not 60 s old; a heartbeat of this run follows the
# creation of the host's RPC queue (a message cast before that is lost)
since, c, want = sys.argv[1], lab.Cloud(), set(sys.argv[2:])
c.wait(lambda: want <= {s['host'] for s in c.call('GET', '/os-services?binary=nova-compute')['services']
                        if s.get('state') == 'up' and (s['updated_at'] or '') > since}, 240)
E
# a new host is usable once it is mapped to the cell
if [ $FRESH = 1 ]; then NM cell_v2 discover_hosts >"$RUN/log/discover.log" 2>&1 || die discover_hosts; fi
$PY - $COMPUTES <<'E' || die hypervisors
import sys, lab
c = lab.Cloud(); want = set(sys.argv[1:])
c.wait(lambda: want <= {h['hypervisor_hostname'] for h in c.call('GET', '/os-hypervisors')['hypervisors']}, 240)
E
say "computes up: $COMPUTES"
if [ $FRESH = 1 ]; then     # keep a clean copy: schemas, users, catalogue, flavors, host mappings
    "$NOVA/down.sh" --clean || die "could not end it"
    rm -rf "$SEED.$$"; mkdir -p "$SEED.$$"
    cp -a "$RUN/mysql" "$RUN/keystone" "$SEED.$$/" || die seed
    mv -T "$SEED.$$" "$SEED" || die seed
    [ "${1:-}" != --seed-only ] || exit 0
    say "seed kept; starting again from it"
    exec "$NOVA/up.sh" 6>&-
fi
say "up: keystone at http://$CLOUD_IP:$P_KEYSTONE/v3 (admin/$ADMIN_PASS)"
