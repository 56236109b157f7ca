#!/bin/bash
# install.sh [ceph] [ovn]: the Debian packages for real guests; with ceph also those of Ceph and
# Cinder, with ovn those of OVN and Neutron. Idempotent; no service is started.
. "$(dirname "$0")/env.sh"
# Not libvirt-daemon-system, ceph or neutron-server: they would configure this machine.
packages="libvirt-daemon libvirt-daemon-driver-qemu libvirt-clients python3-libvirt qemu-system-x86 qemu-utils"
for part; do
    case $part in
    ceph) packages+=" ceph-mon ceph-mgr ceph-osd ceph-common python3-rbd qemu-block-extra python3-cinder";;
    ovn)  packages+=" ovn-central ovn-host openvswitch-switch python3-neutron";;
    *)    usage;;
    esac
done
exec "$LABDIR/install.sh" $packages
