#!/bin/bash
# customize.sh - turn a minimal Debian root into a machine's image; image.sh runs it in that root.
# The machines have no uplink, so the image has its own apt repository. The packages that the manual
# installs are only in there: their maintainer scripts must run under systemd. Their dependencies
# are preinstalled, which saves each machine a minute.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
base=(systemd systemd-sysv systemd-container dbus openssh-server needrestart logrotate apt-utils python3 procps iproute2)
apt-get -qq update
ipmi=fence-agents-ipmilan
apt-cache show $ipmi >/dev/null 2>&1 || ipmi=fence-agents # Debian 12
cluster=(pacemaker pacemaker-common pacemaker-cli-utils corosync crmsh "$ipmi")

apt-get -qq install -y --no-install-recommends "${base[@]}" "${cluster[@]}" ipmitool iputils-ping >/dev/null
dpkg --purge "${cluster[@]}" >/dev/null
userdel hacluster
groupdel haclient
mkdir -p /srv/apt
cd /srv/apt
apt-get -qq -o APT::Sandbox::User=root download "${cluster[@]}" pacemaker-remote nova-compute

# nova-compute keeps Debian's unit, and the parts of its postinst that start and restart the unit.
# The daemon, which the unit starts through the init script, is a stand-in.
dpkg-deb --raw-extract nova-compute_*.deb /tmp/debian
rm nova-compute_*.deb
unit=usr/lib/systemd/system/nova-compute.service
[ -e /tmp/debian/$unit ] || unit=${unit#usr/}
install -D -m 644 "/tmp/debian/$unit" "/tmp/stand-in/$unit"
install -D "$here/nova-compute" /tmp/stand-in/etc/init.d/nova-compute
awk 'NR == 1 { print; print "set -e" } /^# Automatically added by dh_install(init|systemd)/, /^# End automatically/' \
    /tmp/debian/DEBIAN/postinst | install -D /dev/stdin /tmp/stand-in/DEBIAN/postinst
grep -E '^(Package|Version|Architecture|Maintainer|Description):' /tmp/debian/DEBIAN/control >/tmp/stand-in/DEBIAN/control
dpkg-deb --build /tmp/stand-in . >/dev/null
useradd --system --create-home --home-dir /var/lib/nova nova

apt-ftparchive packages . >Packages
rm -rf /etc/apt/sources.list.d/* /var/lib/apt/lists/* /etc/apt/apt.conf.d/90machine
echo 'deb [trusted=yes] file:/srv/apt ./' >/etc/apt/sources.list
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/90unattended
apt-get -qq update
apt-get clean

# root may log in from each machine to each other one.
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts

# No timer may run maintenance in the middle of a test.
rm -f /etc/systemd/system/timers.target.wants/* /usr/sbin/policy-rc.d
: >/etc/resolv.conf
