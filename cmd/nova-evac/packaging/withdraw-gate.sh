#!/bin/sh
# The gate is removed, or replaced by one that may be older. A current one is announced again by its timer.
# dpkg passes an action; rpm passes the number of versions that will remain, and has started the new timer by now.
set -e
case ${1:-} in remove|0)
    systemctl disable nova-evac-instance-monitor.service 2>/dev/null || :
    rm -f /var/lib/nova-evac/monitor-was-enabled
    [ ! -d /run/systemd/system ] || systemctl stop nova-evac-instance-monitor.service 2>/dev/null || :
    [ ! -d /run/systemd/system ] || systemctl stop nova-evac-log-panics.service 2>/dev/null || :;;
esac
[ -d /run/systemd/system ] || exit 0
case ${1:-} in [1-9]*) ;; *) systemctl stop nova-evac-announce-gate.timer 2>/dev/null || :;; esac
case ${1:-} in [1-9]*) ;; *) systemctl stop 'nova-evac-restart@*.service' 2>/dev/null || :;; esac
timeout 10 attrd_updater --name nova-evac-gate-version --delete --private >/dev/null 2>&1 || :
