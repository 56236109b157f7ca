#!/bin/bash
# customize.sh - turn a minimal Debian 12 root into an emulated machine's; image.sh runs it in that root.
# The emulated CPU is slow, so the machine has no udev, no initramfs-tools, and few units.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
apt-get -qq update
apt-get -qq install -y --no-install-recommends systemd-sysv dbus kmod procps busybox-static qemu-guest-agent \
    pacemaker pacemaker-cli-utils corosync sbd nfs-kernel-server qemu-utils kexec-tools makedumpfile >/dev/null

# These are only unpacked. pacemaker-remote conflicts with pacemaker, and the others have large dependencies.
cd /tmp
linux=$(apt-cache depends linux-image-amd64 | awk '/Depends/ { print $2 }')
for package in "$linux" pacemaker-remote fence-agents; do
    apt-get -qq -o APT::Sandbox::User=root download "$package"
    dpkg --extract "$package"_*.deb unpacked
done
cp unpacked/usr/sbin/pacemaker-remoted unpacked/usr/libexec/fence-agents/fence_kdump_send /usr/sbin/
cp unpacked/lib/systemd/system/pacemaker_remote.service /lib/systemd/system/

release=${linux#linux-image-}
cp "unpacked/boot/vmlinuz-$release" /boot/vmlinuz
depmod --basedir unpacked "$release"
copy_modules() {  # ROOT MODULE...: with their dependencies
    local root=$1 file
    shift
    modprobe --dirname /tmp/unpacked --set-version "$release" --all --ignore-install --show-depends "$@" |
        awk '$1 == "insmod" { print $2 }' |
        while read -r file; do install -D -m 644 "$file" "$root${file#/tmp/unpacked}"; done
    cp "unpacked/lib/modules/$release"/modules.{order,builtin*} "$root/lib/modules/$release/"
    depmod --basedir "$root" "$release"
}
copy_modules / nfsd nfsv3 nfsv4 autofs4 ipmi_si
drivers=(crc32c_generic ext4 virtio_pci virtio_blk virtio_net virtio_console i6300esb)
copy_modules initrd "${drivers[@]}"
printf '%s\n' "${drivers[@]}" >initrd/drivers
install -D /bin/busybox initrd/bin/busybox
ln -s busybox initrd/bin/sh
install "$here/init" initrd/
(cd initrd && find . | busybox cpio -o -H newc) >/boot/initrd

install "$here/kdump" /usr/sbin/
install "$here/../../systemd/image/nova-compute" /usr/bin/
cp "$here"/*.service /lib/systemd/system/
# emulate.sh enables the cluster's units, by the node's role.
rm -rf /etc/systemd/system/*.{wants,requires} /etc/init.d/* /etc/rc?.d/* /lib/systemd/system-generators/systemd-*
systemctl --quiet enable lab-agent nova-compute
systemctl --quiet mask getty.target systemd-logind ldconfig systemd-binfmt modprobe@.service
# The log has to outlive a reset, and to be readable while the machine hangs.
printf '%s\n' '[Journal]' Storage=volatile ReadKMsg=no ForwardToConsole=yes TTYPath=/dev/hvc0 >/etc/systemd/journald.conf
# Otherwise each start of pacemaker-remoted searches for a prime for up to a minute.
echo PCMK_dh_max_bits=1024 >>/etc/default/pacemaker
apt-get clean
rm -rf /var/lib/apt/lists/* /etc/apt/apt.conf.d/90machine
: >/etc/resolv.conf
