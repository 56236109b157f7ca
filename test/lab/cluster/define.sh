#!/bin/bash
# define.sh CONTROLLERS REMOTES - create the disks of that many nodes without systemd, for up.sh:
# the agents, corosync's configuration and an empty CIB.
# shellcheck source=test/lab/cluster/lib.sh
. "$(dirname "$0")/lib.sh"
n=$1 remotes=$2
dd if=/dev/urandom of="$DIR/authkey" bs=256 count=1 status=none
chgrp haclient "$DIR/authkey"; chmod 640 "$DIR/authkey"

# our agents and the lab's, as they appear in every node; copies, so that a build
# does not change them under a running lab
mkdir -p "$DIR/agents/sbin" "$DIR/agents/ocf/openstack"
cp "$LABDIR"/cluster/agents/sbin/* "$CACHE/pacemaker-remoted" "$ROOT/bin/nova-evac" "$DIR/agents/sbin/" || die "no agents"
cp "$LABDIR"/cluster/agents/ocf/* "$DIR/agents/ocf/openstack/" || die "no agents"
for a in fence_nova_evac fence_nova_patience fence_nova_rejoin fence_compute fence_evacuate; do ln -s nova-evac "$DIR/agents/sbin/$a"; done
for a in nova-evacuate nova-evac-gate NovaEvacuate; do ln -s /usr/sbin/nova-evac "$DIR/agents/ocf/openstack/$a"; done

nodelist=; for ((i=1;i<=n;i++)); do nodelist+="  node {
    name: ctl$i
    nodeid: $i
    ring0_addr: $NET.$((10+i))
  }
"; done
for ((i=1;i<=n;i++)); do
    node_define ctl$i "$NET.$((10+i))" ctl
    sed "s/@NODE@/ctl$i/" >"$DIR/nodes/ctl$i/disk/etc-corosync/corosync.conf" <<C
totem {
    version: 2
    cluster_name: $LAB
    transport: knet
    crypto_cipher: none
    crypto_hash: none
    token: $TOKEN
    token_coefficient: 0
    knet_transport: udp
}
nodelist {
$nodelist}
quorum {
    provider: corosync_votequorum
    expected_votes: $n
    two_node: $(( n == 2 ))
    wait_for_all: 0
}
system {
    # no real-time scheduling, no cgroup moves, no CAP_SYS_RESOURCE needed
    sched_rr: no
    move_to_root_cgroup: no
    allow_knet_handle_fallback: yes
}
logging {
    to_stderr: no
    to_syslog: no
    to_logfile: yes
    logfile: /var/log/corosync/corosync.log
    timestamp: on
}
C
    # Seed the CIB: the default dc-deadtime of 20s would dominate the bring-up.
    # Start from `cibadmin --empty`: a crm_feature_set newer than the installed
    # pacemaker's makes every update be refused ("Protocol not supported").
    f=$DIR/nodes/ctl$i/disk/var-lib-pacemaker/cib/cib.xml
    cibadmin --empty | sed 's|<crm_config/>|<crm_config><cluster_property_set id="cib-bootstrap-options">\
      <nvpair id="cib-bootstrap-options-dc-deadtime" name="dc-deadtime" value="2s"/>\
      <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>\
      </cluster_property_set></crm_config>|' >"$f"
    chown hacluster:haclient "$f"; chmod 600 "$f"
done
for ((i=1;i<=remotes;i++)); do node_define compute-$i "$NET.$((100+i))" remote; done
