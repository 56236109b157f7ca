#!/bin/bash
# sbd.sh: from now on every node runs the real sbd, without a disk. Run it before a configuration is loaded: it
# restarts Pacemaker everywhere. The watchdog device is /dev/null, so no hardware resets a node that hangs.
. "$(dirname "$0")/cluster/lib.sh"
need
"$LABDIR/install.sh" || die "install failed"
on_all() { local n pids=; for n in $(nodes); do "$LABDIR/exec.sh" "$n" "$@" & pids+=" $!"; done; for n in $pids; do wait "$n" || return 1; done; }
on_all node-svc stop
install -m755 "$CACHE/sbd" "$DIR/agents/sbin/sbd" || die "no sbd"   # Pacemaker believes only /usr/sbin/sbd
for n in $(nodes); do
    printf '%s\n' SBD_WATCHDOG_DEV=/dev/null SBD_WATCHDOG_TIMEOUT=10 SBD_PACEMAKER=yes SBD_MOVE_TO_ROOT_CGROUP=no \
        SBD_SYNC_RESOURCE_STARTUP=yes >>"$DIR/nodes/$n/disk/etc-pacemaker/env"
done
on_all node-svc start || die "a node did not start"
noticed() { "$LABDIR/exec.sh" ctl1 timeout 5 crm_attribute --query --quiet --name have-watchdog 2>/dev/null | grep -x true >/dev/null; }
wait_for 300 noticed || die "Pacemaker has not noticed sbd in 300 s"
