#!/bin/bash
# rabbit.sh - one RabbitMQ node beside novasim, at rabbit://guest:guest@cloud:5672/. It ends with the lab.
# rabbit.sh ctl ARGUMENT... - rabbitmqctl on that node.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/cluster/lib.sh"
need ""
d=$DIR/rabbit
if [ "${1:-}" = ctl ]; then
    in_cloud env HOME="$d" RABBITMQ_CONF_ENV_FILE=/dev/null LC_ALL=C.UTF-8 \
        /usr/lib/rabbitmq/bin/rabbitmqctl --node site@localhost --silent "${@:2}"
    exit
fi
listens() { in_cloud bash -c ": </dev/tcp/$CLOUD_IP/5672" 2>/dev/null || { nap 1; false; }; }
listens && exit
mkdir -p "$d"
echo 'loopback_users.guest = false' >"$d/rabbitmq.conf"
echo '[].' >"$d/plugins"
detached "$DIR/rabbit.log" nsenter --net="/run/netns/$CLOUD_NS" env HOME="$d" RABBITMQ_NODENAME=site@localhost \
    RABBITMQ_CONF_ENV_FILE=/dev/null RABBITMQ_CONFIG_FILE="$d/rabbitmq.conf" RABBITMQ_ENABLED_PLUGINS_FILE="$d/plugins" \
    RABBITMQ_MNESIA_BASE="$d" RABBITMQ_LOG_BASE="$d" RABBITMQ_NODE_IP_ADDRESS="$CLOUD_IP" ERL_EPMD_ADDRESS=127.0.0.1 \
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='+S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none' \
    /usr/lib/rabbitmq/bin/rabbitmq-server
wait_for 300 listens || { tail "$DIR/rabbit.log" >&2; die "RabbitMQ did not start in 300 s"; }
