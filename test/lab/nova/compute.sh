#!/bin/bash
# compute.sh start NAME [--nowait] | kill NAME (SIGKILL) | stop NAME (SIGTERM) | cut NAME
#            ctl NAME KNOB [VALUE|-]   set a knob ('-' removes it)  | guests NAME | status
#   cut: end the host's guests as a power cut does; their domains stay defined
# The driver's knobs are in py/labdrv.py. These are read when nova-compute starts:
#   resume_guests  resume_guests_state_on_host_boot: the guests that a power cut has ended run again
#   post_copy      live_migration_permit_post_copy, for real guests
#   power_sync     Nova's first sync of power states comes "now", or "never"; otherwise within 60 s
#   errs_after_rollback  with real guests, Nova 32.2's error after a live migration's rollback
# With the knob silent_death, kill leaves the connections open, as a power cut does, until the next start.
. "${0%/*}/env.sh"
inside "$0" "$@"
cmd=${1:-status} name=${2:-}
[ -d "$RUN" ] || die "the lab $LAB has no real Nova"
[ ! -e "$RUN/more-computes" ] || COMPUTES+=" $(<"$RUN/more-computes")"     # from grow.sh
if [ "$cmd" != status ]; then
    [ -n "$name" ] || { sed -n '2,10s/^# //p' "$0"; exit 2; }
    case " $COMPUTES " in *" $name "*) ;; *) die "no such compute host: $name";; esac
fi
S=$RUN/state/$name
hypervisor=$LABDIR/guests/host.sh

configuration() {   # configuration STATE_PATH
    printf '[oslo_concurrency]\nlock_path = %s/lock\n[DEFAULT]\nhost = %s\nstate_path = %s\n' "$1" "$name" "$1"
    [ ! -e "$S/ctl/resume_guests" ] || echo 'resume_guests_state_on_host_boot = true'
    case $(cat "$S/ctl/power_sync" 2>/dev/null) in
    now)   echo 'periodic_fuzzy_delay = 0';;
    never) echo 'sync_power_state_interval = -1';;
    esac
}
start_fake() {
    # The host's identity, which its Nova refuses to make where it knows the host already, as
    # from a seed. Zed has none, and does not read it.
    [ -s "$S/compute_id" ] || $PY -c 'import sys, uuid; print(uuid.uuid5(uuid.NAMESPACE_DNS, sys.argv[1]))' "$name" >"$S/compute_id" || die "identity of $name"
    configuration "$S" >"$RUN/etc/$name.conf"
    spawn "$name" nova-compute --config-file "$RUN/etc/nova.conf" --config-file "$RUN/etc/$name.conf" || die "$name does not start: see $RUN/log/launch.log"
}
start_libvirt() {
    "$hypervisor" on "$name" || exit 1
    { configuration /var/lib/nova; echo "my_ip = $(node_ip "$name")"; } >"$RUN/etc/$name.conf"
    [ ! -e "$S/ctl/own_disks" ] || printf '[libvirt]\nimages_rbd_pool = own\n' >>"$RUN/etc/$name.conf"
    [ ! -e "$S/ctl/post_copy" ] || printf '[libvirt]\nlive_migration_permit_post_copy = true\n' >>"$RUN/etc/$name.conf"
    start "$name" XDG_CACHE_HOME="$RUN/cache" LAB_KNOBS="$S/ctl" "$hypervisor" exec "$name" $PY "$REAL/nova-compute" \
        $(printf -- '--config-file %s ' "$REAL/nova.conf" "$REAL"/nova.d/*.conf "$RUN/etc/$name.conf")
}

case $cmd in
start)
    alive "$name" && { echo "$name already runs" >&2; exit 1; }
    stop "$name-dead" KILL
    mkdir -p "$S/ctl"
    at=$(( $(stat -c %s "$RUN/log/$name.log" 2>/dev/null || echo 0) + 1 ))
    if [ ! -d "$REAL" ]; then start_fake
    elif [ "${3:-}" != --nowait ]; then start_libvirt
    else detached "$RUN/log/$name-console.log" "$NOVA/compute.sh" start "$name"     # libvirt has to boot first
    fi
    [ "${3:-}" = --nowait ] && exit 0
    alive "$name"
    # the log line that follows init_host (evacuated guests are cleaned up before it)
    exec 3< <(exec tail -c "+$at" -f --pid="$ALIVE" "$RUN/log/$name.log"); tail=$!
    timeout 300 grep -qm1 'Looking for unclaimed instances' <&3; rc=$?
    kill $tail 2>/dev/null
    [ $rc = 0 ] || { echo "$name did not come up in 300 s, or has ended, its last lines:" >&2; tail -3 "$RUN/log/$name.log" >&2; exit 1; } ;;
kill)   if [ -e "$S/ctl/silent_death" ] && alive "$name"; then     # the kernel would close those of a killed process
            kill -STOP -- "-$ALIVE" && mv "$RUN/pid/$name" "$RUN/pid/$name-dead"
        else stop "$name" KILL
        fi ;;
stop)   stop "$name" TERM 60 ;;
cut)    [ ! -d "$S" ] || : >"$S/cut"
        if [ -d "$REAL" ]; then "$hypervisor" off "$name"
        elif [ -e "$S/guests.json" ]; then
            jq 'map_values(.cut = true)' "$S/guests.json" >"$S/guests.cut" && mv "$S/guests.cut" "$S/guests.json"
        fi ;;
guests) if [ -d "$REAL" ]; then "$hypervisor" exec "$name" virsh list --uuid
        elif [ -e "$S/guests.json" ]; then jq -r 'map_values(select(.cut | not)) | keys[]' "$S/guests.json"
        fi ;;
ctl)    mkdir -p "$S/ctl"
        if [ "${4:-}" = - ]; then rm -f "$S/ctl/${3:?knob}"
        else printf '%s\n' "${4:-}" >"$S/${3:?knob}.new" && mv "$S/$3.new" "$S/ctl/$3"; fi ;;
status) for c in $COMPUTES; do if alive "$c"; then echo "$c up $(cat "$RUN/pid/$c")"; else echo "$c down"; fi; done ;;
*)      sed -n '2,10s/^# //p' "$0"; exit 2 ;;
esac
