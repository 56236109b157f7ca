#!/bin/sh
# Lets `nova-evac check` see the new gate without a restart of nova-compute.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || :
systemctl --no-block restart nova-evac-announce-gate.timer 2>/dev/null || :
