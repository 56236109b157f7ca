#!/bin/bash
# customize.sh - add Ansible, libvirt, Podman and a container image to a machine's image; image.sh runs it in that root,
# with Debian's archive in /srv/archive. The container image is the machine's own root with the cluster's daemons. Like
# Kolla's, it has no fence agent and no crmsh. Docker and more fence agents can be installed.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
archive=(-qq -o Dir::Etc=/srv/archive/etc/apt -o Dir::State::lists=/srv/archive/var/lib/apt/lists)
export APT_CONFIG=/srv/archive/etc/apt/apt.conf.d/90machine
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d

# The instance monitors need a libvirtd. It has no guests, and its sockets start it only on the machines that are asked.
install_libvirt() {
    apt-get "${archive[@]}" install -y --no-install-recommends libvirt-daemon-system >/dev/null
    rm /etc/systemd/system/multi-user.target.wants/{libvirtd,libvirt-guests}.service
}

# The instance monitors read Nova's configuration with this library, which every real nova-compute has.
apt-get "${archive[@]}" install -y --no-install-recommends python3-oslo.config >/dev/null

# Debian 12 is here for its ansible-core, and runs no containers.
if grep -q '^VERSION_ID="12"' /etc/os-release; then
    apt-get "${archive[@]}" install -y --no-install-recommends ansible-core python3-apt >/dev/null
    install_libvirt
    rm /usr/sbin/policy-rc.d
    exec apt-get clean
fi

# offer PACKAGE...: add packages to the machines' own repository, with the dependencies that are not installed.
offer() {
    mkdir -p /tmp/offer/partial
    apt-get "${archive[@]}" -o Dir::Cache::archives=/tmp/offer -o APT::Sandbox::User=root \
        install -y --download-only --no-install-recommends "$@" >/dev/null
    mv /tmp/offer/*.deb /srv/apt/
    (cd /srv/apt && apt-ftparchive packages . >Packages && APT_CONFIG='' apt-get -qq update)
}
offer fence-agents-redfish fence-agents-apc-snmp snmpd

mkdir /srv/container
tar -c --one-file-system --anchored --exclude ./srv/container --exclude ./srv/archive --exclude ./src -C / . |
    tar -x -C /srv/container
(cd /srv/container/tmp && apt-get "${archive[@]}" -o APT::Sandbox::User=root download dumb-init)
mount --rbind /dev /srv/container/dev
# Debian's pacemaker-remote conflicts with pacemaker, and one image serves both.
APT_CONFIG='' chroot /srv/container sh -ec '
    apt-get -qq install --no-install-recommends pacemaker pacemaker-cli-utils corosync /tmp/dumb-init_*.deb >/dev/null
    dpkg-deb --fsys-tarfile /srv/apt/pacemaker-remote_*.deb | tar -x -C / ./usr/sbin/pacemaker-remoted'
mount --make-rslave /srv/container/dev
umount --lazy /srv/container/dev
install "$here/../image/nova-compute" /srv/container/usr/bin/nova-compute

apt-get "${archive[@]}" install -y --no-install-recommends ansible-core python3-apt podman crun sudo nftables >/dev/null
tar -c -C /srv/container . |
    podman --root /srv/store --storage-driver overlay --cgroup-manager cgroupfs --events-backend none import \
        --change 'ENTRYPOINT ["dumb-init", "--single-child", "--"]' - registry.example.org/hacluster-pacemaker:1
install_libvirt
offer docker.io docker-cli prometheus
rm -rf /srv/container /usr/sbin/policy-rc.d
apt-get clean

cat >/etc/containers/storage.conf <<END
[storage]
driver = "overlay"
graphroot = "/var/lib/containers/storage"
runroot = "/run/containers/storage"
[storage.options]
additionalimagestores = ["/srv/store"]
END
# A machine cannot raise its limits, and shares its keyrings with the others.
cat >/etc/containers/containers.conf <<END
[containers]
default_ulimits = ["nofile=20000:20000", "nproc=20000:20000"]
keyring = false
pids_limit = 0
END
