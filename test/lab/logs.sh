#!/bin/bash
# logs.sh DIR: copy all logs of the lab there: each node's, the BMC's, the cloud's.
. "$(dirname "$0")/cluster/lib.sh"
to=${1:?usage: logs.sh DIR}
[ -d "$DIR" ] || die "lab $LAB is not up"
mkdir -p "$to" || exit 1
for n in $(nodes); do
    mkdir -p "$to/$n"
    logs=var-log; ! has_systemd || logs=var/log
    cp -r "$DIR/nodes/$n/disk/$logs/." "$DIR/nodes/$n"/*.log "$to/$n/" || rc=1
    ! has_systemd || "$LABDIR/exec.sh" "$n" journalctl --output short-precise >"$to/$n/journal.log"
done 2>/dev/null
for f in bmc.log ipmi.log novasim.log watchdog.log; do [ ! -e "$DIR/$f" ] || cp "$DIR/$f" "$to/"; done
[ ! -d "$DIR/nova/log" ] || { mkdir -p "$to/nova" && cp -r "$DIR/nova/log/." "$to/nova/"; }
for logs in "$DIR"/guests/compute-*/disk/var/log; do      # libvirt's and Open vSwitch's
    host=${logs#"$DIR"/guests/}
    [ ! -d "$logs" ] || cp -r "$logs" "$to/${host%%/*}/hypervisor" || rc=1
done
exit "${rc:-0}"
