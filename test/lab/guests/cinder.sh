#!/bin/bash
# cinder.sh: for up.sh, the real Cinder in place of the stub, with its volumes in the lab's Ceph
# cinder.sh kill|start: its only cinder-volume
. "$(dirname "$0")/env.sh"
inside "$0" "$@"
set -e
CINDER=$REAL/cinder
start_service() {
    start "cinder-$1" XDG_CACHE_HOME="$RUN/cache" $PY -c "$(main_of "cinder.cmd.$1")" --config-file "$CINDER/cinder.conf"
}
case ${1:-} in
kill)  stop cinder-volume KILL || exit; exit;;
start) start_service volume; exit;;
esac
mkdir -p "$CINDER"
cat >"$CINDER/api-paste.ini" <<C
[composite:osapi_volume]
use = call:cinder.api:root_app_factory
/: versions
/v3: api
[app:versions]
paste.app_factory = cinder.api.versions:Versions.factory
[pipeline:api]
pipeline = request_id faults token context v3
[filter:request_id]
paste.filter_factory = cinder.api.middleware.request_id:RequestId.factory
[filter:faults]
paste.filter_factory = cinder.api.middleware.fault:FaultWrapper.factory
[filter:token]
paste.filter_factory = keystonemiddleware.auth_token:filter_factory
[filter:context]
paste.filter_factory = cinder.api.middleware.auth:CinderKeystoneContext.factory
[app:v3]
paste.app_factory = cinder.api.v3.router:APIRouter.factory
C
cat >"$CINDER/cinder.conf" <<C
[DEFAULT]
transport_url = rabbit://guest:guest@127.0.0.1:$P_RABBIT/
control_exchange = cinder
my_ip = 127.0.0.1
state_path = $CINDER
api_paste_config = $CINDER/api-paste.ini
osapi_volume_listen_port = $P_CINDER
osapi_volume_workers = 1
enabled_backends = ceph
quota_volumes = -1
[database]
connection = $(database cinder)
[oslo_concurrency]
lock_path = $CINDER
[keystone_authtoken]
service_token_roles_required = true
$(service_login)
[nova]
$(service_login)
[ceph]
volume_driver = cinder.volume.drivers.rbd.RBDDriver
rbd_ceph_conf = $CEPH_CONF
rbd_pool = vms
rbd_user = nova
rbd_secret_uuid = $CEPH_FSID
C
sql -e 'create database cinder character set utf8mb3'
$PY -c "$(main_of cinder.cmd.manage)" --config-file "$CINDER/cinder.conf" db sync >"$RUN/log/cinder-sync.log" 2>&1
stop cinder KILL
for service in api scheduler volume; do start_service $service; done
wait_http "$P_CINDER" / 600 cinder-api
