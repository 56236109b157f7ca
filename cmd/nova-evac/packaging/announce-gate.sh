#!/bin/sh
# Lets `nova-evac check` see the new gate without a restart of nova-compute.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || :
# An instance monitor that runs has the old program. One that does not run stays off: it would open a port.
systemctl try-restart nova-evac-instance-monitor.service 2>/dev/null || :
systemctl --no-block restart nova-evac-announce-gate.timer 2>/dev/null || :
# The host may have a record already. nova-compute's next start would come too late for that.
for watch in /usr/lib/systemd/system/*.service.wants/nova-evac-restart@*.service; do
    systemctl --no-block start "${watch##*/}" 2>/dev/null || :
done
