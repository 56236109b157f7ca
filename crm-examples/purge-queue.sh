#!/bin/sh
# Purges the RabbitMQ queues of a dead compute host, for sites that cannot set transport_url_file.
# For the parameter after_evacuation of nova-evacuate, on every controller:
#
#   install -D purge-queue.sh /usr/local/sbin/purge-queue
#   crm_resource -r nova-evacuate -p after_evacuation -v /usr/local/sbin/purge-queue
#
# Users' requests to a dead host, such as a stop or a start, stay in the queue compute.HOST. Unless
# it is purged, nova-compute carries them out when the host returns, although the instances have moved.
# Since Nova 33, steps of resizes and live migrations wait in compute-alt.HOST, which is purged too.
#
# Options, to follow the path in after_evacuation:
#
#   --vhost VHOST        Nova's vhost, the path of its transport_url. By default all vhosts are
#                        searched. Set it if the broker serves several clouds: their host names may
#                        be the same, and a search cannot tell which cloud a queue belongs to.
#   --node rabbit@HOST   the broker's node, if RabbitMQ does not run on the controllers
#
# nova-evac trusts the queues to be empty only after exit code 0 and the line "nova-evac: queue purged".
#
#   purged and verified empty         0, with that line
#   no such queue, or several         0, without it: a retry would not help. nova-evac then checks for
#                                     queued messages itself, and keeps the host off if it finds one.
#   rabbitmqctl failed, or messages   1: nova-evac retries, and the host stays off meanwhile. It also
#   remain                            retries after command_timeout, which ends a rabbitmqctl that hangs.
set -eu

usage() {
    echo "usage: NOVA_EVAC_HOST=HOST $0 [--vhost VHOST] [--node rabbit@HOST]" >&2
    exit 2
}

# `nova-evac status` shows the last line of a command that fails.
fail() {
    echo "$queue is not purged: $1" >&2
    exit 1
}

skip() {
    echo "$queue is not purged: $1"
    exit 0
}

# Erlang reads its standard input, and would swallow the list of vhosts in the loop below.
ctl() { rabbitmqctl ${node:+"--node=$node"} --silent "$@" </dev/null; }

vhosts='' node=''
while [ $# -gt 0 ]; do
    [ -n "${2:-}" ] || usage
    case $1 in
    --vhost) vhosts=$2 ;;
    --node) node=$2 ;;
    *) usage ;;
    esac
    shift 2
done
[ -n "${NOVA_EVAC_HOST:-}" ] || usage
queue=compute.$NOVA_EVAC_HOST alt=compute-alt.$NOVA_EVAC_HOST

# No rabbitmqctl is at the head of a pipe: sh would take its failure for an empty list.
[ -n "$vhosts" ] || vhosts=$(ctl list_vhosts name) ||
    fail "rabbitmqctl cannot list the vhosts. Check 'rabbitmqctl status' on this controller, or set --node"
found='' searched='' has_alt=''
while IFS= read -r vhost; do
    searched="${searched:+$searched, }'$vhost'"
    queues=$(ctl list_queues --vhost="$vhost" name) ||
        fail "rabbitmqctl cannot list the queues of vhost '$vhost'. Check 'rabbitmqctl status' on this controller"
    printf '%s\n' "$queues" | grep -Fxq -e "$queue" || continue
    [ -z "$found" ] || skip "the vhosts '$found' and '$vhost' both have such a queue. Name Nova's with --vhost"
    found=$vhost
    if printf '%s\n' "$queues" | grep -Fxq -e "$alt"; then has_alt=yes; fi
done <<EOF
$vhosts
EOF
[ -n "$found" ] || skip "there is no such queue in the vhosts $searched"

set -- "$queue" ${has_alt:+"$alt"}
for queue; do
    ctl purge_queue --vhost="$found" "$queue" || fail "rabbitmqctl cannot purge it in vhost '$found'"
done

# A host that loses its power does not close its connection. Until the heartbeat times out, RabbitMQ
# delivers to that connection. purge_queue succeeds and leaves those unacknowledged messages alone,
# and RabbitMQ requeues them afterwards. The column "messages" includes them.
queues=$(ctl list_queues --vhost="$found" name messages) || fail "rabbitmqctl cannot count its messages in vhost '$found'"
for queue; do
    messages=$(printf '%s\n' "$queues" | queue=$queue awk -F '\t' '$1 == ENVIRON["queue"] { print $2 }')
    [ "$messages" = 0 ] || fail "its message count in vhost '$found' is ${messages:-unknown}.\
 Unacknowledged messages can be purged only when RabbitMQ has closed the dead host's connection"
    echo "$queue in vhost '$found' is empty"
done
echo "nova-evac: queue purged"
