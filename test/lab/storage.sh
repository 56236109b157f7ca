#!/bin/bash
# storage.sh on|off: the address NET.249, which stands for the storage network, answers or does not
# storage.sh cut|mend NODE: that address and Ceph stop answering a node, or answer again. All its other
#   traffic flows. The cut is on the cloud's side, so it outlasts the node's power
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/cluster/lib.sh"
need "${2:-}"
address=$NET.249
rules() {
    ip -n "$CLOUD_NS" rule "$1" from "$address" to "$(node_ip "$2")" blackhole &&
        ip -n "$CLOUD_NS" rule "$1" to "$(node_ip "$2")" ipproto tcp sport 6789-7600 blackhole &&
        ip -n "$CLOUD_NS" rule "$1" to "$(node_ip "$2")" ipproto tcp sport 3300 blackhole
}
case ${1:-} in
on) ip -n "$CLOUD_NS" addr replace "$address/32" dev eth0 ;;
off) ip -n "$CLOUD_NS" addr del "$address/32" dev eth0 ;;
cut) rules add "${2:?usage: storage.sh cut NODE}" ;;
mend) rules del "${2:?usage: storage.sh mend NODE}" ;;
*) die "usage: storage.sh on|off, or storage.sh cut|mend NODE" ;;
esac
