#!/bin/bash
# network.sh cut|mend NODE...: the nodes reach only the BMCs, as behind a switch that has failed, or everything again.
# Unlike a pulled cable, that leaves an isolated controller able to switch the power of others.
# network.sh cut-management NODE...: like cut, but the nodes also reach Ceph, as over a network for the storage.
# network.sh reject NODE...: a firewall on the nodes rejects the port of pacemaker_remote.
# network.sh block-monitor NODE...: a firewall on the nodes drops what comes to the instance monitor.
# network.sh lose-bmcs NODE...: the nodes reach everything but the BMCs.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/cluster/lib.sh"
case ${1:-} in
cut) rules="table ip outage {
    chain in { type filter hook input priority 0; iifname != lo ip saddr != $NET.254 drop; }
    chain out { type filter hook postrouting priority 0; oifname != lo ip daddr != $NET.254 drop; }
}" ;;
cut-management)
    ceph='{ 3300, 6789, 6800-7568 }'
    rules="table ip outage {
    chain in { type filter hook input priority 0; tcp sport $ceph accept; iifname != lo ip saddr != $NET.254 drop; }
    chain out { type filter hook postrouting priority 0; tcp dport $ceph accept; oifname != lo ip daddr != $NET.254 drop; }
}" ;;
reject) rules='table ip outage { chain in { type filter hook input priority 0; tcp dport 3121 reject; }; }' ;;
block-monitor) rules='table ip outage { chain in { type filter hook input priority 0; tcp dport 3122 drop; }; }' ;;
lose-bmcs) rules="table ip outage { chain in { type filter hook input priority 0; ip saddr $NET.254 drop; }; }" ;;
mend) rules='add table ip outage; delete table ip outage' ;; # a power cut may have removed it
*) die "usage: network.sh cut|cut-management|reject|block-monitor|lose-bmcs|mend NODE..." ;;
esac
shift
for node; do
    need "$node"
    nsenter --net="/run/netns/$LAB-$node" nft -f - <<<"$rules" || die "cannot filter the traffic of $node"
done
