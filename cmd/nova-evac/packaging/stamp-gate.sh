#!/bin/sh
# Records that the gate has opened in this boot, as Stamp in pkg/agent/resource does. Otherwise a host that the
# cluster is not connected to would wait behind the new gate, and so would the package manager that
# restarts nova-compute. This runs before unpacking, because nova-compute may be configured first.
set -e
[ -d /run/systemd/system ] || exit 0

case ${1:-} in
install|upgrade) unit=nova-compute.service;;           # dpkg
[0-9]*)          unit=openstack-nova-compute.service;; # rpm: the number of installed versions
*)               exit 0;;
esac

# A unit that waits behind the gate is activating, not active.
if ! systemctl --quiet is-active "$unit"; then
    # Only a new host qualifies. dpkg names the previous version if the package was installed before.
    case $* in install|1) ;; *) exit 0;; esac
    case $(systemctl is-enabled "$unit" 2>/dev/null) in disabled|not-found|'') ;; *) exit 0;; esac
fi

umask 077
{
    mkdir -p /run/nova-evac &&
        echo "$(cat /proc/sys/kernel/random/boot_id) $(sed 's/.*) //' /proc/1/stat | cut -d ' ' -f 20)" \
            >"/run/nova-evac/gate-opened.$(uname -n)"
} || echo "nova-evac-compute: warning: cannot record that the gate is open" >&2
