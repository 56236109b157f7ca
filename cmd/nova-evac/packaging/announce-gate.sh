#!/bin/sh
# Starts the package's units, and lets `nova-evac check` see the new gate without a restart of nova-compute.
set -e
monitor=nova-evac-instance-monitor.service stamp=/var/lib/nova-evac/monitor-was-enabled

# The monitor is enabled once, so an upgrade keeps an administrator's choice. A masked unit refuses. For a first
# installation, dpkg names no earlier version, and rpm counts one.
case ${1:-}:${2:-} in configure:|1:) rm -f $stamp;; esac
start=try-restart
if [ ! -e $stamp ]; then
    systemctl enable $monitor 2>/dev/null || :
    (umask 077; mkdir -p "${stamp%/*}"; : >$stamp)
    start=restart
fi

[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || :
systemctl $start $monitor 2>/dev/null || :
systemctl --no-block restart nova-evac-announce-gate.timer 2>/dev/null || :
systemctl --no-block start nova-evac-log-panics.service 2>/dev/null || :
# The host may have a record already. nova-compute's next start would come too late for that.
for watch in /usr/lib/systemd/system/*.service.wants/nova-evac-restart@*.service; do
    systemctl --no-block start "${watch##*/}" 2>/dev/null || :
done
