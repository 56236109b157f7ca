#!/bin/bash
# ceph.sh run COMMAND...: run ceph or rbd as the administrator; the pool is vms, and own for a
# host that boots with the knob own_disks
# ceph.sh caps profile|old: give nova-compute "profile rbd", with which it can break a dead host's
# lock, or the capabilities that guides had before Luminous, with which it cannot
# ceph.sh key HOST add|remove: whether libvirt there has the key; without it no guest starts
# ceph.sh client: print a ceph.conf with the key client.nova-evac, as the manual creates it, for a node
# ceph.sh up | join: for up.sh, one monitor, manager and OSD, in memory; for host-init, a client
. "$(dirname "$0")/env.sh"
CEPH=$REAL/ceph
[ "${1:-}" = join ] || inside "$0" "$@"
set -e

key_of() { ceph-authtool "$CEPH/keyring" --name "client.$1" --print-key; }

key() {
    case $2 in
    add)    "$GUESTS/host.sh" exec "$1" "$GUESTS/ceph.sh" join;;
    remove) "$GUESTS/host.sh" exec "$1" virsh --quiet secret-undefine $CEPH_FSID;;
    *)      usage;;
    esac
}

caps() {
    case $1 in
    profile) ceph auth caps client.nova mon 'profile rbd' osd 'profile rbd pool=vms, profile rbd pool=own' mgr 'profile rbd pool=vms';;
    old)     ceph auth caps client.nova mon 'allow r' osd 'allow class-read object_prefix rbd_children, allow rwx pool=vms';;
    *)       usage;;
    esac
}

client() {
    local key
    key=$(ceph auth get-or-create-key client.nova-evac mon 'allow r, allow command "osd blocklist"' osd 'profile rbd pool=vms')
    printf '[global]\nmon host = %s\n[client.nova-evac]\nkey = %s\n' "$CLOUD_IP" "$key"
}

up() {
    mkdir -p "$CEPH"/{mon,mgr,osd,run}
    cat >"$CEPH_CONF" <<C
[global]
fsid = $CEPH_FSID
mon host = $CLOUD_IP
keyring = $CEPH/keyring
run dir = $CEPH/run
crash dir = $CEPH/run
log file = $RUN/log/ceph-\$name.log
mon cluster log file = $RUN/log/ceph.log
mon data = $CEPH/mon
mgr data = $CEPH/mgr
osd data = $CEPH/osd
mgr initial modules =
osd objectstore = memstore
memstore device bytes = 8G
osd pool default size = 1
osd pool default pg autoscale mode = off
osd crush chooseleaf type = 0
mon warn on pool no redundancy = false
mon data avail crit = 0
auth allow insecure global id reclaim = false
[osd]
public addr = $CLOUD_IP
cluster addr = $CLOUD_IP
C
    make_key() { ceph-authtool "$CEPH/keyring" --gen-key --name "$@" >/dev/null; }
    make_key mon. --create-keyring --cap mon 'allow *'
    for name in client.admin client.nova mgr.a osd.0; do
        make_key $name --cap mon 'allow *' --cap osd 'allow *' --cap mgr 'allow *'
    done
    monmaptool --create --fsid $CEPH_FSID --addv a "[v2:$CLOUD_IP:3300,v1:$CLOUD_IP:6789]" "$CEPH/monmap" >/dev/null
    ceph-mon --mkfs -i a --monmap "$CEPH/monmap"
    cp "$CEPH/keyring" "$CEPH/mon/keyring"
    start ceph-mon ceph-mon -f -i a -c "$CEPH_CONF"
    ceph osd create >/dev/null
    ceph-osd -i 0 --mkfs
    start ceph-osd ceph-osd -f -i 0 -c "$CEPH_CONF"
    start ceph-mgr ceph-mgr -f -i a -c "$CEPH_CONF"
    caps profile
    for pool in vms own; do ceph osd pool create $pool 8; done
    for pool in vms own; do timeout 600 rbd pool init $pool; done
    cat >"$REAL/nova.d/ceph.conf" <<C
[libvirt]
images_type = rbd
images_rbd_pool = vms
images_rbd_ceph_conf = /etc/ceph/ceph.conf
rbd_user = nova
rbd_secret_uuid = $CEPH_FSID
C
}

join() {
    mkdir -p /etc/ceph
    printf '[global]\nmon host = %s\nkeyring = %s\n' "$CLOUD_IP" "$CEPH/keyring" >/etc/ceph/ceph.conf
    echo "<secret><uuid>$CEPH_FSID</uuid><usage type='ceph'><name>nova</name></usage></secret>" >/run/secret.xml
    key_of nova | tr -d '\n' >/run/secret
    virsh --quiet secret-define /run/secret.xml
    virsh --quiet secret-set-value $CEPH_FSID --file /run/secret
}

case ${1:-} in
run)       shift; exec "$@";;
caps)      caps "${2:-}";;
key)       key "${2:-}" "${3:-}";;
client)    client;;
up | join) "$1";;
*)         usage;;
esac
