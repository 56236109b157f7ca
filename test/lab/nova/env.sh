# Sourced by every script: where things live and which ports are used. All of it runs
# inside the network namespace of the lab's cloud, with a loopback of its own, so the
# ports are fixed; the APIs and RabbitMQ listen at CLOUD_IP too.
. "${BASH_SOURCE[0]%/*}/../cluster/lib.sh"
NOVA=$LABDIR/nova
RUN=$DIR/nova                   # everything mutable
REAL=$DIR/guests                # the same for real guests, if the lab has them
IMAGE=$RUN/state/image          # the bytes of Glance's image, which only real guests need
PY=/usr/bin/python3             # Debian's python: another one on PATH has no nova

P_KEYSTONE=15000 P_NOVA=18774 P_PLACEMENT=18778 P_GLANCE=19292 P_NEUTRON=19696 P_CINDER=18776
P_RABBIT=15672 P_EPMD=14369
brokers() { cat "$DIR/brokers"; }                       # how many nodes RabbitMQ has
broker_port() { echo $((P_RABBIT + 10 * ($1 - 1))); }   # of node N; the next port is for its peers

ADMIN_PASS=secret

COMPUTES="compute-1 compute-2 compute-3 compute-4"
TOKEN_EXPIRATION=${TOKEN_EXPIRATION:-3600}   # seconds, keystone [token]expiration
SERVICE_DOWN_TIME=${SERVICE_DOWN_TIME:-60}   # nova's default; forced_down does not wait for it
REPORT_INTERVAL=${REPORT_INTERVAL:-2}        # nova's default is 10; most tests wait for a heartbeat
BROKER_HEARTBEAT=${BROKER_HEARTBEAT:-60}     # oslo.messaging's default
API_DATABASE=${API_DATABASE:-nova_cell0}     # nova-api's own, as under kolla-ansible; OpenStack-Ansible's is nova
API_IP=127.0.0.1 STUB_IP=127.0.0.1           # where Nova's services reach Keystone, and the stubs
if has_plane; then COMPUTES=$(cat "$DIR/plane") API_IP=$VIP STUB_IP=$CLOUD_IP; fi

export PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$NOVA/py LC_ALL=C.UTF-8
export OS_AUTH_URL=http://$API_IP:$P_KEYSTONE/v3 OS_USERNAME=admin OS_PASSWORD=$ADMIN_PASS \
       OS_PROJECT_NAME=admin OS_USER_DOMAIN_NAME=Default OS_PROJECT_DOMAIN_NAME=Default \
       OS_REGION_NAME=RegionOne OS_IDENTITY_API_VERSION=3

# Go on inside the cloud's network namespace: inside "$0" "$@"
inside() {
    [ -e "/run/netns/$CLOUD_NS" ] || die "lab $LAB has no cloud"
    [ "$(stat -L -c %i /proc/self/ns/net)" = "$(stat -L -c %i "/run/netns/$CLOUD_NS")" ] ||
        exec nsenter --net="/run/netns/$CLOUD_NS" -- "$@"
}
# start NAME [VAR=VALUE...] CMD...: in the background; log and pid under $RUN. For LAB_METER see py/meter.py
start() {
    local name=$1; shift
    detached "$RUN/log/$name.log" LAB_CLOCK="$(cat "$DIR/clock")" \
        ${LAB_METER:+LAB_METER="$LAB_METER" UWSGI_PYIMPORT="$NOVA/py/meter.py"} "$@"
    pid_save "$RUN/pid/$name" "$LAST"
}
# spawn NAME SERVICE OPTIONS...: the same for one of Nova's services; launch.py has them loaded
spawn() {
    rm -f "$RUN/pid/$1"
    ( IFS=$'\t'; printf '%s\n' "$*" ) 1<>"$RUN/spawn"
    wait_for 100 test -s "$RUN/pid/$1"
}
sql() { mariadb --no-defaults -S "$RUN/mysql.sock" -u root "$@"; }
start_cinder() { start cinder $PY "$NOVA/py/stub.py" cinder "$P_CINDER" "$RUN/state/cinder.json"; }
start_helpers() {   # launch.py for spawn, and the stubs
    mkfifo "$RUN/spawn" && start launch $PY "$NOVA/py/launch.py" serve "$RUN" || return
    start neutron $PY "$NOVA/py/stub.py" neutron "$P_NEUTRON"
    start glance $PY "$NOVA/py/stub.py" glance "$P_GLANCE" "$IMAGE"
    start_cinder
}
# A seed is bootstrapped MariaDB and fernet keys. Its name changes with whatever it is made of.
seed() {
    echo "$CACHE/seed-$({ cat "$NOVA"/{up,env,configure}.sh
        dpkg-query -W python3-nova python3-keystone python3-placement mariadb-server-core; } | sha256sum | cut -c1-12)"
}
# script FILE MODULE: Debian's own start script; since 2026 there is none, and its module does the same
script() { if [ -e "/usr/bin/$1" ]; then echo "--wsgi-file /usr/bin/$1"; else echo "--module $2:application"; fi; }
alive() { pid_alive "$RUN/pid/$1"; }
wsgi() { # wsgi NAME PORT "OPTIONS FOR THE APPLICATION" VAR=VALUE...
    local name=$1 port=$2 app=$3; shift 3
    start "$name" "$@" uwsgi_python3 --http-socket "0.0.0.0:$port" $app --master \
        --enable-threads --lazy-apps --die-on-term --need-app --buffer-size 65535 \
        --hook-master-start "unix_signal:15 gracefully_kill_them_all" --listen 100 --disable-logging \
        --add-header "Connection: close" --socket-timeout 60
        # without that header clients reuse a connection uwsgi is closing: now and then
        # "RemoteDisconnected" from keystone, fatal to a starting nova-compute (devstack adds it too)
}
# Since Nova 34 its API has no server of its own.
api_has_server() { [ -e /usr/lib/python3/dist-packages/nova/cmd/api_os_compute.py ]; }
api_under_wsgi() { # api_under_wsgi [";MORE.conf"]
    wsgi nova-api "$P_NOVA" "--processes 2 --threads 32 --wsgi-file $NOVA/py/launch.py" \
        LAB_RUN="$RUN" OS_NOVA_CONFIG_FILES="$CACHE/nova-api-paste.ini;$RUN/etc/nova.conf;$RUN/etc/nova-top-db.conf${1:-}"
}
stop() { pid_kill "$RUN/pid/$1" "${2:-TERM}" "${3:-10}"; }      # NAME [SIGNAL [SECONDS]]
wait_port() {   # wait_port PORT SECONDS [NAME]: that NAME, if given, must stay alive
    local i
    for i in $(seq $(( $2 * 10 ))); do
        (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null && return 0
        [ -z "${3:-}" ] || alive "$3" || { echo "$3 has ended:" >&2; tail -5 "$RUN/log/$3.log" >&2; return 1; }
        nap 0.1
    done
    echo "nothing answers on 127.0.0.1:$1 after $2 s" >&2; return 1
}
wait_http() {   # wait_http PORT PATH SECONDS NAME
    local i
    for i in $(seq $(( $3 * 10 ))); do
        curl -s --noproxy '*' -m 10 -o /dev/null -f "http://127.0.0.1:$1$2" && return 0
        alive "$4" || { echo "$4 has ended:" >&2; tail -5 "$RUN/log/$4.log" >&2; return 1; }
        nap 0.1
    done
    echo "no good answer from http://127.0.0.1:$1$2 after $3 s; the last lines of $4:" >&2; tail -5 "$RUN/log/$4.log" >&2; return 1
}
