#!/bin/sh
# Releases a fenced host's watches and locks on RBD images. Install it on each controller, with a
# Ceph key that may change the blocklist (CEPH_ARGS="--id NAME" selects one):
#
#   install -m 0755 ceph-locks.sh /usr/local/sbin/ceph-locks
#   crm_resource -r nova-evacuate -p before_evacuation -v "/usr/local/sbin/ceph-locks before"
#   crm_resource -r nova-evacuate -p after_evacuation -v "/usr/local/sbin/ceph-locks after"
#
# "before" blocklists the host's address. Ceph then drops the host's watches, so a new host with
# "profile rbd" breaks a lock immediately instead of waiting for the watch to time out.
#
# "before POOL..." also removes the host's locks in these pools, for clouds in which nova-compute may
# not break locks. It reads every image of the pools, and the key needs write access to them.
#
# "after" removes the blocklist entry, which otherwise expires after an hour.
#
# NOVA_EVAC_HOST is the host's name in Nova. It must resolve to the IPv4 address that Ceph sees.
# If Ceph uses a separate network, change the line that sets ip.
set -e
ip=$(getent ahostsv4 "$NOVA_EVAC_HOST" | awk '{ print $1; exit }')
[ -n "$ip" ] || { echo "$NOVA_EVAC_HOST has no address"; exit 1; }

# One process for all images: the rbd command would reconnect to Ceph for each.
remove_locks() {
    /usr/bin/python3 - "$ip" "$@" <<'PYTHON'
import concurrent.futures, sys
import rados, rbd

ip, pools = sys.argv[1], sys.argv[2:]

def unlock(pool, name):
    try:
        with rbd.Image(pool, name, read_only=True) as image:
            lockers = (image.list_lockers() or {}).get("lockers", [])
        for client, cookie, address in lockers:  # an address is [v1:]IP:PORT/NONCE
            if address.split(":")[-2] == ip:
                with rbd.Image(pool, name) as image:
                    image.break_lock(client, cookie)
                print("removed the lock of %s on %s/%s" % (ip, pool.name, name))
    except rbd.ImageNotFound:  # the image or the lock was removed in the meantime
        pass

with rados.Rados(conffile="") as ceph, concurrent.futures.ThreadPoolExecutor(16) as threads:
    for pool in map(ceph.open_ioctx, pools):
        list(threads.map(lambda name: unlock(pool, name), rbd.RBD().list(pool)))
PYTHON
}

case ${1:-} in
before)
    shift
    ceph osd blocklist add "$ip:0/0"
    [ $# = 0 ] || remove_locks "$@"
    ;;
after) ceph osd blocklist rm "$ip:0/0" ;;
*) echo "usage: $0 before [POOL...] | after"; exit 2 ;;
esac
