#!/bin/bash
# masakari.sh start kolla|tuned | monitors | crash | stop: Debian's Masakari (install.sh) beside the real Nova.
#   start     its API and its engine, with a new database. kolla has kolla-ansible's settings. tuned waits for
#             nothing, and restarts Nova's API with service_down_time=10
#   monitors  a host monitor on each controller, which ends with its node. It sees only that node's network
#   crash     kill the engine, and start it again at once, as its service manager would
#   stop      end API and engine, and undo what start has changed in Keystone and Nova
# shellcheck source=test/lab/nova/env.sh
. "$(dirname "$0")/../nova/env.sh"
inside "$0" "$@"
PORT=15868
CONF=$RUN/etc/masakari.conf TUNED=$RUN/etc/nova-for-masakari.conf

account() {
    printf '%s\n' "auth_url = $(auth_url nova)" 'username = nova' "password = $ADMIN_PASS" 'project_name = service' \
        'user_domain_id = default' 'project_domain_id = default'
}
# kolla-ansible also sets [taskflow] connection, for which Debian 12's taskflow lacks the migrations.
configure() {
    cat <<C
[DEFAULT]
$(grep '^transport_url' "$RUN/etc/nova.conf")
host = controller
state_path = $RUN/state/controller
masakari_api_listen_port = $PORT
masakari_api_workers = 1
os_privileged_user_auth_url = $(auth_url nova)
os_privileged_user_name = nova
os_privileged_user_password = $ADMIN_PASS
os_privileged_user_tenant = service
[wsgi]
api_paste_config = $CACHE/masakari-api-paste.ini
[database]
connection = mysql+pymysql://lab:lab@localhost/masakari?unix_socket=$RUN/mysql.sock
[keystone_authtoken]
auth_type = password
$(account)
[oslo_messaging_notifications]
driver = noop
C
    [ ! -e "$TUNED" ] || cat <<C
[DEFAULT]
wait_period_after_service_update = 0
host_failure_recovery_threads = 20
process_unfinished_notifications_interval = 10
retry_notification_new_status_interval = 10
periodic_fuzzy_delay = 0
# With a thread for each instance, more polls would only slow Nova down.
verify_interval = 5
C
}
configure_monitor() {
    cat <<C
[api]
$(account)
[masakarimonitors_privileged]
helper_command = privsep-helper --config-file /root/monitor.conf
[host]
restrict_to_remotes = true
disable_ipmi_check = true
pacemaker_node_type = cluster
corosync_multicast_interfaces = eth0
corosync_multicast_ports = 5405
C
    [ ! -e "$TUNED" ] || echo 'monitoring_interval = 1'
}
restart_nova_api() {  # restart_nova_api [OPTION...]
    stop nova-api KILL &&
        spawn nova-api nova-api --config-file "$RUN/etc/nova.conf" --config-file "$RUN/etc/nova-top-db.conf" "$@" &&
        wait_port "$P_NOVA" 240 nova-api
}
start_engine() { start masakari-engine masakari-engine --config-file "$CONF"; }
has_seen_hosts() { grep -qs "Recognized 'compute-4'" "$DIR/nodes/$1/disk/var-log/masakari.log"; }

case "${1:-} ${2:-}" in
"start kolla" | "start tuned")
    if [ "$2" = tuned ]; then
        # Masakari does not force a host down, so it has to wait until Nova misses the heartbeats.
        printf '[DEFAULT]\nservice_down_time = 10\n' >"$TUNED"
        restart_nova_api --config-file "$TUNED" || die "Nova's API does not start"
    fi
    configure >"$CONF"
    sql -e 'set foreign_key_checks = 0; create or replace database masakari character set utf8mb3' || die "no database"
    masakari-manage --config-file "$CONF" db sync >>"$RUN/log/masakari-sync.log" 2>&1 ||
        die "db sync: $(tail -5 "$RUN/log/masakari-sync.log")"
    start masakari-api masakari-api --config-file "$CONF"
    start_engine
    wait_http $PORT / 240 masakari-api || die "its API does not answer"
    $PY "$LABDIR/peers/register.py" add "http://$CLOUD_IP:$PORT/v1" compute-{1..4} ;;
"monitors ")
    for node in ctl{1..3}; do
        disk=$DIR/nodes/$node/disk
        configure_monitor >"$disk/root/monitor.conf"
        detached "$disk/var-log/masakari.log" "$LABDIR/exec.sh" "$node" \
            masakari-hostmonitor --config-file /root/monitor.conf
    done
    for node in ctl{1..3}; do
        wait_for 240 has_seen_hosts "$node" ||
            die "the monitor of $node sees no hosts: $(tail -5 "$DIR/nodes/$node/disk/var-log/masakari.log")"
    done ;;
"crash ")
    alive masakari-engine || die "the engine does not run"
    stop masakari-engine KILL && start_engine ;;
"stop ")
    [ -e "$CONF" ] || exit 0
    stop masakari-engine KILL && stop masakari-api KILL && $PY "$LABDIR/peers/register.py" remove && rm "$CONF" || exit
    [ ! -e "$TUNED" ] || { rm "$TUNED" && restart_nova_api; } ;;
*)  sed -n '2,7s/^# //p' "$0" >&2; exit 2 ;;
esac
