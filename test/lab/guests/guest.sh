#!/bin/bash
# guest.sh boot HOST|any NAME...: boot guests, wait until they are ACTIVE, and print them as JSON.
# One whose NAME begins with "volume" is booted from a volume, which needs Ceph. If NAME also ends
# in "with-image", the request names the image too, as Terraform's do. Those whose NAME begins with
# "apart" are in one server group with anti-affinity. With OVN, one whose NAME ends in "deaf" ignores
# its power button. One whose NAME begins with "linux" runs Linux (image/linux.sh), and has no journal.
# guest.sh show: what Nova says of each guest, and what its disks say
# guest.sh disks: the journals of all disks as JSON, without asking Nova
# guest.sh image delete|restore: whether Glance has the guests' image
# guest.sh run COMMAND...: run ping, nova-manage, or openstack as the administrator, beside the cloud
. "$(dirname "$0")/env.sh"
# Before inside: apt needs the machine's network.
if [[ ${1:-} = boot && " ${*:3}" = *" linux"* && -d $REAL ]]; then
    linux=$("$GUESTS/image/linux.sh") && ln -sf "$linux" "$IMAGE.linux" || die "the image of Linux was not built"
fi
inside "$0" "$@"
[ -d "$REAL" ] || die "lab $LAB has no real guests: test/lab/guests/up.sh"
case "${1:-} ${2:-}" in
"boot "?* | "show ") exec $PY "$GUESTS/py/servers.py" "$@";;
"disks ")            exec $PY "$GUESTS/py/disks.py";;
"image delete")      touch "$IMAGE.deleted";;
"image restore")     rm -f "$IMAGE.deleted";;
"run "?*)            shift; exec env no_proxy='*' "$@";;
*)                   usage;;
esac
