#!/bin/bash
# linux.sh: print the path of a raw disk image with Debian's cloud kernel, and build it first if NOVA_EVAC_CACHE lacks it.
# The guest loads the drivers of its balloon, disk and network, and then idles, with a shell on its serial console.
set -euo pipefail
cache=${NOVA_EVAC_CACHE:-/var/cache/nova-evac-lab}
image=$cache/linux-$(sha256sum <"$0" | cut -c1-12).raw
[ ! -e "$image" ] || exec echo "$image"
"$(dirname "$0")/../../install.sh" syslinux mtools >&2
work=$(mktemp -d "$cache/linux.XXXXXX")
trap 'rm -rf "$work"' EXIT
cd "$work"
linux=$(apt-cache depends linux-image-cloud-amd64 | awk '/Depends/ { print $2 }')
apt-get -qq -o APT::Sandbox::User=root download "$linux" busybox-static
for package in *.deb; do dpkg --extract "$package" unpacked; done
install -D unpacked/bin/busybox root/bin/busybox
drivers="virtio virtio_ring virtio_pci_modern_dev virtio_pci_legacy_dev virtio_pci virtio_balloon virtio_blk
    failover net_failover virtio_net"
for driver in $drivers; do find unpacked -name "$driver.ko" -exec cp {} root/ \;; done
cat >root/init <<INIT
#!/bin/busybox sh
/bin/busybox --install -s /bin
mkdir /proc
mount -t proc proc /proc
mount -t devtmpfs dev /dev
for driver in ${drivers//$'\n'/}; do insmod /\$driver.ko; done
echo Linux is up
exec sh
INIT
chmod +x root/init
(cd root && find . | bin/busybox cpio -o -H newc) >initrd
cp unpacked/boot/vmlinuz-* linux
echo 'DEFAULT linux initrd=initrd console=ttyS0 quiet panic=0' >syslinux.cfg
mformat -C -i disk -T 65536 -h 16 -s 32
mcopy -i disk linux initrd syslinux.cfg ::
syslinux --install disk
mv disk "$image"
echo "$image"
