#!/bin/bash
# image.sh - build the kernel, the initrd and the disk of the emulated machines, and print their directory.
# It is kept in NOVA_EVAC_ROOTS, and rebuilt when a file in image/ changes. It has nothing of nova-evac.
# shellcheck source=test/lab/lanes/lib.sh
. "$(dirname "$0")/../lanes/lib.sh"
recipe=test/lab/kernel/image
cd "$SOURCE"
image=$ROOTS/bookworm-kernel-$(cat $recipe/* test/lab/systemd/image/nova-compute | sha256sum | cut -c1-12)
test/lab/install.sh qemu-system-x86 qemu-utils e2fsprogs openipmi >&2
mkdir -p "$ROOTS"
exec 9>"$ROOTS/bookworm-kernel.lock"
flock --wait 1800 9 || die "another build of the image has run for half an hour"
if [ ! -d "$image" ]; then
    bare=$("$LANES/root.sh" --bare bookworm)
    root=$image.new/root
    rm -rf "$image.new"
    mkdir "$image.new"
    cp -a "$bare" "$root"
    "$LANES/in.sh" --write "$root" $recipe/customize.sh >&2
    cp "$root"/boot/{vmlinuz,initrd} "$root/etc/default/sbd" "$image.new/"
    mke2fs -q -t ext4 -E lazy_itable_init=0 -d "$root" "$image.new/disk.raw" 2G >&2
    rm -rf "$root"
    mv "$image.new" "$image"
fi
echo "$image"
