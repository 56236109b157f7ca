#!/bin/bash
# broker.sh start|kill N: node N of RabbitMQ, from 1. start waits until it is in the cluster and listens
# broker.sh elect N: node N becomes the leader of every quorum queue, by an election unless it leads already
# broker.sh consumer HOST: the number of the node through which that host's queue is consumed
# broker.sh ctl ARGUMENT...: rabbitmqctl on the first node that runs
# shellcheck source=test/lab/nova/env.sh
. "$(dirname "$0")/env.sh"
inside "$0" "$@"
usage() { sed -n '2,5s/^# //p' "$0" >&2; exit 2; }
[ $# -ge 2 ] || usage
[ -d "$RUN" ] || die "the lab $LAB has no real Nova"

# pick N: sets the names and the port of a node. The first has those of a lab with one broker.
pick() {
    [[ $1 =~ ^[1-$(brokers)]$ ]] || die "no such broker node: $1"
    name=rabbit${1#1} node=novalab${1#1}@localhost port=$(broker_port "$1")
}
ctl() {
    local n
    for n in $(seq "$(brokers)"); do
        alive "rabbit${n#1}" || continue
        # shellcheck source=/dev/null
        (. "$RUN/etc/rabbit.sh"; exec /usr/lib/rabbitmq/bin/rabbitmqctl --node "novalab${n#1}@localhost" --silent "$@")
        return
    done
    die "no broker node runs"
}

case $1 in
start)
    pick "$2"
    ! alive "$name" || die "broker node $2 already runs"
    { echo "listeners.tcp.default = 0.0.0.0:$port"; cat "$RUN/etc/rabbit-common.conf"; } >"$RUN/etc/$name.conf"
    start "$name" bash -c ". '$RUN/etc/rabbit.sh'
        export RABBITMQ_NODENAME=$node RABBITMQ_NODE_PORT=$port RABBITMQ_DIST_PORT=$((port + 1))
        export RABBITMQ_CONFIG_FILE='$RUN/etc/$name' RABBITMQ_LOGS='$RUN/log/$name-node.log'
        exec /usr/lib/rabbitmq/bin/rabbitmq-server"
    wait_port "$port" 300 "$name" ;;
kill)
    pick "$2"
    stop "$name" KILL ;;
elect)
    pick "$2"
    # A transfer is dropped if the new leader lags behind, so it is repeated.
    ctl eval "
        Elect = fun Again(Name, 0) -> error({not_elected, Name});
                    Again(Name, Tries) ->
                        Wanted = {Name, '$node'},
                        case ra:members({Name, node()}) of
                            {ok, _, Wanted} -> ok;
                            {ok, _, Leader} -> catch ra:transfer_leadership(Leader, Wanted),
                                               timer:sleep(200), Again(Name, Tries - 1);
                            _ -> timer:sleep(200), Again(Name, Tries - 1)
                        end
                end,
        [Elect(element(1, amqqueue:get_pid(Q)), 100) || Q <- rabbit_amqqueue:list(),
                                                        amqqueue:get_type(Q) == rabbit_quorum_queue]." >/dev/null ;;
consumer)
    list=$(ctl list_consumers queue_name channel_pid) || exit 1
    pattern=$'\n'"compute.$2"$'\t''<novalab([2-9]?)@'
    [[ $'\n'$list =~ $pattern ]] || die "nothing consumes compute.$2"
    echo "${BASH_REMATCH[1]:-1}" ;;
ctl) ctl "${@:2}" ;;
*) usage ;;
esac
