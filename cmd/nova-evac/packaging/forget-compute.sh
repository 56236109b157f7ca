#!/bin/sh
# After the compute package has gone. Only a purge forgets the mounts: a gate that is installed again still needs them.
set -e
[ "$1" != purge ] || rm -f /etc/nova-evac/gate-mounts
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :
