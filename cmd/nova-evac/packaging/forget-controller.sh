#!/bin/sh
# Debian gives a word, rpm how many versions are left. What the operator has written stays: the
# files in /etc/nova-evac, and in /var/lib/nova-evac what undoes a setup. Only a purge deletes the
# history of outages.
set -e
case $1 in remove|purge|0)
    [ ! -d /run/systemd/system ] || systemctl stop nova-evac-check.timer nova-evac-check.service 2>/dev/null || :
    # node_exporter would go on serving the last check's results.
    rm -f /var/lib/prometheus/node-exporter/nova-evac.prom /var/lib/prometheus/node-exporter/nova-evac.new;;
esac
case $1 in purge|0)
    rm -f /etc/systemd/system/timers.target.wants/nova-evac-check.timer /var/lib/systemd/timers/stamp-nova-evac-check.timer;;
esac
[ "$1" != purge ] || rm -rf /var/log/nova-evac.log* /var/lib/nova-evac/history
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :
