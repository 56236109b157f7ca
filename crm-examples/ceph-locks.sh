#!/bin/sh
# Releases a fenced host's watches and locks on RBD images. Install it on each controller, with a
# Ceph key that may change the blocklist:
#
#   ceph auth get-or-create client.nova-evac mon 'allow r, allow command "osd blocklist"' \
#       -o /etc/ceph/ceph.client.nova-evac.keyring
#   install -m 0755 ceph-locks.sh /usr/local/sbin/ceph-locks
#   crm_resource -r nova-evacuate -p before_evacuation -v "/usr/local/sbin/ceph-locks --id nova-evac before"
#   crm_resource -r nova-evacuate -p after_evacuation -v "/usr/local/sbin/ceph-locks --id nova-evac after"
#
# --id NAME selects the key client.NAME; the default is admin. A key with only "profile rbd", such as
# Cinder's, may add a blocklist entry but not remove it: "after" fails, and the host stays off.
#
# "before" blocklists the host's address. Ceph then drops the host's watches, so a new host with
# "profile rbd" breaks a lock immediately instead of waiting for the watch to time out.
#
# "before POOL..." also removes the host's locks in these pools, for clouds in which nova-compute may
# not break locks. It reads every image of the pools, and the key also needs
# osd 'profile rbd pool=POOL' for each.
#
# "after" removes the blocklist entry, which otherwise expires after an hour.
#
# NOVA_EVAC_HOST is the host's name in Nova. It must resolve to the IPv4 address that Ceph sees.
# If Ceph uses a separate network, change the line that sets ip.
set -e
usage() { echo "usage: $0 [--id NAME] before [POOL...] | [--id NAME] after"; exit 2; }

# The option may stand anywhere. The other arguments are rotated to the end of the list.
id='' previous=''
for argument; do
    shift
    case $previous,$argument in
    --id, | --id,-* | *,--id=) usage ;;
    --id,*) id=$argument ;;
    *,--id) ;;
    *,--id=*) id=${argument#--id=} ;;
    *,-*) usage ;;
    *) set -- "$@" "$argument" ;;
    esac
    previous=$argument
done
[ "$previous" != --id ] || usage

ip=$(getent ahostsv4 "$NOVA_EVAC_HOST" | awk '{ print $1; exit }')
[ -n "$ip" ] || { echo "$NOVA_EVAC_HOST has no address"; exit 1; }

# One process for all images: the rbd command would reconnect to Ceph for each.
remove_locks() {
    /usr/bin/python3 - "$id" "$ip" "$@" <<'PYTHON'
import concurrent.futures, sys
import rados, rbd

user, ip, pools = sys.argv[1] or None, sys.argv[2], sys.argv[3:]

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

with rados.Rados(rados_id=user, conffile="") as ceph, concurrent.futures.ThreadPoolExecutor(16) as threads:
    for pool in map(ceph.open_ioctx, pools):
        list(threads.map(lambda name: unlock(pool, name), rbd.RBD().list(pool)))
PYTHON
}

case ${1:-} in
before)
    shift
    ceph ${id:+--id "$id"} osd blocklist add "$ip:0/0"
    [ $# = 0 ] || remove_locks "$@"
    ;;
after) ceph ${id:+--id "$id"} osd blocklist rm "$ip:0/0" ;;
*) usage ;;
esac
