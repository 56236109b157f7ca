#!/bin/sh
# The package has enabled the timer, which would otherwise wait for the next boot. A masked unit refuses.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload || :
systemctl --no-block start nova-evac-check.timer 2>/dev/null || :
