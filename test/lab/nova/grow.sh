#!/bin/bash
# grow.sh N: add fake hypervisors until compute-N, and restart the scheduler with Nova's default
# choice among equal hosts, which the lab otherwise leaves to chance.
. "$(dirname "$0")/env.sh"
inside "$0" "$@"
[[ ${1:-} =~ ^[5-8]$ ]] || die "grow.sh N: the last compute host can be 5 to 8"
seq -s ' ' -f compute-%.0f 5 "$1" >"$RUN/more-computes"
for host in $(<"$RUN/more-computes"); do "$NOVA/compute.sh" start "$host" --nowait || exit 1; done

printf '%s\n' '[filter_scheduler]' 'shuffle_best_same_weighed_hosts = false' >"$RUN/etc/unshuffled.conf"
stop nova-scheduler KILL
spawn nova-scheduler nova-scheduler --config-file "$RUN/etc/nova.conf" --config-file "$RUN/etc/nova-top-db.conf" \
    --config-file "$RUN/etc/unshuffled.conf" || die "the scheduler does not start"

# A host's first heartbeat follows the creation of its compute node, which discover_hosts looks for.
is_heard() { [[ $("$NOVA/control.sh" heard "$1") =~ ^[0-9] ]] || { nap 1; false; }; }
for host in $(<"$RUN/more-computes"); do wait_for 240 is_heard "$host" || die "$host sends no heartbeat"; done
$PY "$NOVA/py/launch.py" nova-manage --config-file "$RUN/etc/nova.conf" --config-file "$RUN/etc/nova-db.conf" \
    cell_v2 discover_hosts >>"$RUN/log/discover.log" 2>&1 || die "discover_hosts: see $RUN/log/discover.log"
