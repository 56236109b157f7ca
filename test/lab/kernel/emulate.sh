#!/bin/bash
# emulate.sh [--sbd SECONDS] [--kcs] PACKAGES NODE... - replace nodes of a lab with emulated compute hosts that have
# their own kernel and watchdog. A controller stays a full member. Run it before a configuration is loaded.
# PACKAGES is the directory of `make packages`. With --sbd the machines run diskless sbd, with that watchdog timeout.
# With --kcs each has a second BMC, which its kernel can reach: see bmc.sh.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/../cluster/lib.sh"
sbd='' kcs=
if [[ ${1:-} = --sbd && ${2:-} =~ ^[0-9]+$ ]]; then sbd=$2; shift 2; fi
if [[ ${1:-} = --kcs ]]; then kcs=1; shift; fi
[[ $# -ge 2 && -d $1 ]] || die "usage: emulate.sh [--sbd SECONDS] [--kcs] PACKAGES NODE..."
packages=$1
shift
for node; do need "$node"; done
if has_systemd || [ "$(cloud)" != novasim ]; then die "this needs a lab with novasim, and without --systemd"; fi
image=$("$LABDIR/kernel/image.sh") || die "could not build the image"

# The initrd unpacks files.tar at the first boot. The packages' scripts matter only on a running system, where
# a test can install them from /srv.
make_disks() (  # NODE
    set -e
    d=$DIR/nodes/$1 etc=$DIR/nodes/$1/files/etc
    enable() { mkdir -p "$etc/systemd/system/$2" && ln -s "/lib/systemd/system/$1.service" "$etc/systemd/system/$2/"; }
    rm -rf "$d/files"
    mkdir -p "$etc"/{corosync,default,modules-load.d,pacemaker} "$d/files/srv"
    cp "$packages"/nova-evac-{common,compute}_*_amd64.deb "$d/files/srv/"
    [ -z "$kcs" ] || echo ipmi_si >"$etc/modules-load.d/ipmi.conf"  # udev would load it
    for package in common compute; do dpkg --extract "$packages/nova-evac-$package"_*_amd64.deb "$d/files"; done
    cp "$DIR/hosts" "$d/hostname" "$etc/"
    install -m 644 "$DIR/authkey" "$etc/pacemaker/"
    md5sum <<<"$1" | cut -c1-32 >"$etc/machine-id"
    if [ "$(cat "$d/role")" = remote ]; then
        enable pacemaker_remote multi-user.target.wants
        [ -z "$sbd" ] || enable sbd_remote pacemaker_remote.service.requires
    else
        cp "$d/disk/etc-corosync/corosync.conf" "$etc/corosync/"
        enable pacemaker multi-user.target.wants
        [ -z "$sbd" ] || enable sbd pacemaker.service.requires
    fi
    [ -z "$sbd" ] || sed "s/^\(SBD_WATCHDOG_TIMEOUT=\).*/\1$sbd/" "$image/sbd" >"$etc/default/sbd"
    # The image's directories keep their owners and modes.
    find "$d/files" ! -type d -printf '%P\n' | tar -c -f "$d/files.tar" -C "$d/files" -T -
    qemu-img create -q -f qcow2 -F raw -b "$image/disk.raw" "$d/disk.qcow2"
    ln -sfn "$image" "$d/kernel"
)
for node; do
    "$LABDIR/power.sh" off "$node" || exit
    make_disks "$node"  # before "||" it would ignore set -e
    is_emulated "$node" || die "could not make the disks of $node"
    [ -z "$kcs" ] || "$LABDIR/kernel/bmc.sh" "$node" start || exit
    "$LABDIR/power.sh" on "$node" || exit
done

accepts_connections() { grep -qs 'successfully started and accepting connections' "$DIR/nodes/$1/journal.log"; }
booted_or_dead() { accepts_connections "$1" || node_dead "$1" || { nap 1; false; }; }
for node; do
    wait_for 600 booted_or_dead "$node"
    accepts_connections "$node" || { tail "$DIR/nodes/$node"/*.log >&2; die "Pacemaker has not started on $node"; }
done
