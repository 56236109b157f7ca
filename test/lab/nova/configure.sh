# shellcheck shell=bash
# Sourced by up.sh and plane/up.sh: makes a fresh RUN, with the configuration of Keystone, placement and Nova.
# The caller defines TRANSPORT_URL, and "db NAME", which prints the URL of a database.
rm -rf "$RUN"; mkdir -p "$RUN"/{log,pid,etc,state,lock,rabbit}
# Python services keep what they know of installed packages in one file (stevedore/_cache.py), and write it
# all at once when it is not there: now and then one reads a mixture, and does not find its driver.
export XDG_CACHE_HOME="$RUN/cache"
mkdir -p "$XDG_CACHE_HOME/python-entrypoints" && touch "$XDG_CACHE_HOME/python-entrypoints/.disable"
auth() { cat <<E
auth_type = password
auth_url = http://$API_IP:$P_KEYSTONE/v3
username = nova
password = $ADMIN_PASS
project_name = service
user_domain_name = Default
project_domain_name = Default
region_name = RegionOne
E
}
# With a delay of a second, the default, oslo.messaging 14.0 retries a dead node for ever and never tries the next.
CLUSTER=; [ "$(brokers)" = 1 ] || CLUSTER=$'rabbit_quorum_queue = true\nkombu_reconnect_delay = 0.1'
mkdir -p "$RUN/etc/keystone" "$RUN/etc/placement"
cat >"$RUN/etc/keystone/keystone.conf" <<E
[DEFAULT]
log_file = $RUN/log/keystone.log
[database]
connection = $(db keystone)
[token]
provider = fernet
expiration = $TOKEN_EXPIRATION
allow_expired_window = 0
[fernet_tokens]
key_repository = $RUN/keystone/fernet
[fernet_receipts]
key_repository = $RUN/keystone/fernet
[credential]
key_repository = $RUN/keystone/credential
[identity]
password_hash_rounds = 4
# Without a cache each token costs dozens of queries. This one is coherent in a single process only.
[cache]
enabled = true
backend = dogpile.cache.memory_pickle
E
cat >"$RUN/etc/placement/placement.conf" <<E
[DEFAULT]
log_file = $RUN/log/placement.log
[api]
auth_strategy = keystone
[keystone_authtoken]
www_authenticate_uri = http://$API_IP:$P_KEYSTONE/
$(auth)
[placement_database]
connection = $(db placement)
max_pool_size = 20
E
cat >"$RUN/etc/nova.conf" <<E
[DEFAULT]
debug = ${NOVA_DEBUG:-false}
transport_url = $TRANSPORT_URL
rpc_response_timeout = 60
my_ip = 127.0.0.1
host = controller
state_path = $RUN/state/controller
enabled_apis = osapi_compute
osapi_compute_listen = 0.0.0.0
osapi_compute_listen_port = $P_NOVA
osapi_compute_workers = ${API_WORKERS:-2}
report_interval = $REPORT_INTERVAL
service_down_time = $SERVICE_DOWN_TIME
compute_driver = labdrv.LabDriver
update_resources_interval = 60
sync_power_state_interval = ${SYNC_POWER_INTERVAL:-600}
running_deleted_instance_poll_interval = 1800
heal_instance_info_cache_interval = 0
max_concurrent_builds = ${MAX_BUILDS:-10}
[wsgi]
api_paste_config = $CACHE/nova-api-paste.ini
[api]
auth_strategy = keystone
[conductor]
workers = 1
[scheduler]
workers = 1
max_attempts = 10
[filter_scheduler]
shuffle_best_same_weighed_hosts = true
enabled_filters = ComputeFilter,ComputeCapabilitiesFilter,ServerGroupAntiAffinityFilter,ServerGroupAffinityFilter
[quota]
driver = nova.quota.NoopQuotaDriver
[keystone_authtoken]
www_authenticate_uri = http://$API_IP:$P_KEYSTONE/
$(auth)
[placement]
$(auth)
[neutron]
endpoint_override = http://$STUB_IP:$P_NEUTRON
$(auth)
[glance]
endpoint_override = http://$STUB_IP:$P_GLANCE
num_retries = 0
[cinder]
endpoint_template = http://$STUB_IP:$P_CINDER/v3
# Cinder lets nobody else detach what an instance uses: without it no volume is evacuated
[service_user]
send_service_user_token = true
$(auth)
[vnc]
enabled = false
[oslo_concurrency]
lock_path = $RUN/lock
[oslo_messaging_rabbit]
heartbeat_timeout_threshold = $BROKER_HEARTBEAT
$CLUSTER
[oslo_messaging_notifications]
driver = ${NOTIFICATION_DRIVER:-noop}
${NOTIFICATION_DRIVER:+[notifications]
notification_format = both
notify_on_state_change = vm_and_task_state}
[key_manager]
backend = nova.keymgr.conf_key_mgr.ConfKeyManager
fixed_key = 0000000000000000000000000000000000000000000000000000000000000000
E
# apart, since nova-compute must not see it ("No DB access allowed in nova-compute")
cat >"$RUN/etc/nova-db.conf" <<E
[api_database]
connection = $(db nova_api)
[database]
connection = $(db nova)
E
# As under kolla-ansible, nova-api and the scheduler know only cell0's database, and find the cell through its mapping.
cat >"$RUN/etc/nova-top-db.conf" <<E
[api_database]
connection = $(db nova_api)
connection_recycle_time = 10
max_pool_size = 1
[database]
connection = $(db "$API_DATABASE")
connection_recycle_time = 10
max_pool_size = 1
max_overflow = 1000
E
