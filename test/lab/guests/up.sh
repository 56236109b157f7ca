#!/bin/bash
# up.sh local|shared|ceph [ovn]: give real guests to a lab with the real Nova and no instances.
# Their disks are on each host, in a directory that the hosts share, or in Ceph, which comes with
# the real Cinder. With ovn, Neutron is real too.
. "$(dirname "$0")/env.sh"
case "$*" in local | shared | ceph | "local ovn" | "shared ovn" | "ceph ovn") ;; *) usage;; esac
disks=$1 ovn=${2:-}
need compute-1
[ "$(cloud)" = nova ] || die "lab $LAB has no real Nova: test/lab/up.sh --cloud nova"
[ ! -d "$REAL" ] || die "lab $LAB has real guests already"
# Before inside: apt needs the machine's network.
"$GUESTS/install.sh" $([ "$disks" != ceph ] || echo ceph) $ovn || die "install failed"
inside "$0" "$@"
[ "$(sql -N -e 'select count(*) from nova.instances where deleted = 0')" = 0 ] ||
    die "lab $LAB has instances on fake hypervisors: test/lab/nova/clear.sh"

"$GUESTS/image/build.sh" "$IMAGE" || die "the guest does not compile"
for host in $COMPUTES; do stop "$host" KILL; done
mkdir -p "$REAL/nova.d"
ln -s "$NOVA/py/launch.py" "$REAL/nova-compute"     # the instance monitor knows it by this name
# nova-compute no longer runs in the cloud's network namespace
sed "s/127\.0\.0\.1/$CLOUD_IP/" "$RUN/etc/nova.conf" >"$REAL/nova.conf"
cat >"$REAL/nova.d/libvirt.conf" <<C
[DEFAULT]
compute_driver = libvirt.LibvirtDriver
cpu_allocation_ratio = 16
disk_allocation_ratio = 16
# a guest has nothing to save
shutdown_timeout = 0
[libvirt]
virt_type = qemu
cpu_mode = none
sysinfo_serial = os
[os_brick]
lock_path = /run/lock
# nova-compute is root already, and needs neither sudo nor rootwrap
[nova_sys_admin]
helper_command = privsep-helper
[privsep_osbrick]
helper_command = privsep-helper
[vif_plug_ovs_privileged]
helper_command = privsep-helper
C
# nova-manage has no user's token with which to ask Cinder
{ echo '[cinder]'; service_login; } >"$REAL/manage.conf"
[ -z "$ovn" ] || { "$GUESTS/ovn.sh" up & neutron=$!; }
case $disks in
shared) mkdir "$REAL/shared";;
ceph)   "$GUESTS/ceph.sh" up || die "Ceph did not come up"
        "$GUESTS/cinder.sh" || die "Cinder did not come up";;
esac
[ -z "$ovn" ] || wait "$neutron" || die "Neutron did not come up"

starts=()
for host in $HOSTS; do "$NOVA/compute.sh" start "$host" & starts+=($!); done
for start in "${starts[@]}"; do wait "$start" || die "a hypervisor did not come up"; done
$PY "$GUESTS/py/servers.py" prepare $HOSTS || die "Nova does not have the hypervisors"
echo "lab $LAB has real guests: test/lab/guests/guest.sh boot compute-1 NAME..."
