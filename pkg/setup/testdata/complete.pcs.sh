#!/bin/sh
# What this cluster needs for nova-evac, as pcs commands. It is made in a file, checked, and
# written as a whole, as a patch: what somebody else changes meanwhile stays.
set -eu
umask 077   # a CIB may hold passwords
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cibadmin --query >"$dir/before.xml"
cp "$dir/before.xml" "$dir/after.xml"

# a fenced controller is rebooted: only compute hosts have to stay off
# there already: bmc-ctl with pcmk_off_action=reboot

# a fence device that is busy for a few seconds is retried; a failed fencing would cost a minute
# there already: bmc-ctl with pcmk_off_retries=20
# there already: bmc with pcmk_off_retries=20

# a fence device is not restarted while its BMC is unreachable: that would hold up the fencing of
# other hosts. Nor does it leave a controller that has lost the BMC network: see
# docs/reference/cluster.md, "Unreachable BMCs"
# there already: bmc-ctl with op monitor interval=60s on-fail=ignore
# there already: bmc-ctl with op start interval=0 on-fail=ignore
# there already: bmc with op monitor interval=60s on-fail=ignore
# there already: bmc with op start interval=0 on-fail=ignore

# the hook has to know every compute host, with its name in Nova
# there already: fence-nova with
# pcmk_host_map=compute-1:compute-1;compute-2:compute-2;compute-3:compute-3

# hosts that die together are recorded concurrently; by default the hook runs for one at a time
# there already: fence-nova with pcmk_action_limit=-1

# Pacemaker calls the devices in this order: the hook comes when the power is off
# there already: level 1 of compute-1: bmc,fence-nova
# there already: level 1 of compute-2: bmc,fence-nova
# there already: level 1 of compute-3: bmc,fence-nova

# only a fenced host is evacuated
# there already: property stonith-enabled=true

# a fenced compute host stays off until its instances have moved; then nova-evac powers it on
# there already: property stonith-action=off

# the power device and the hook together have to finish within it
# there already: property stonith-timeout=60s

# two hosts that die together are fenced together; otherwise the second one waits for a minute
# there already: property concurrent-fencing=true

# a busy cluster would otherwise fence one host at a time
# there already: property load-threshold=0%

# the cluster notices a dead host after interval and timeout together
# there already: compute-1 with op monitor interval=3s timeout=10s
# there already: compute-2 with op monitor interval=3s timeout=10s
# there already: compute-3 with op monitor interval=3s timeout=10s

# brings a host back that boots for longer than Pacemaker tries to connect to it
# there already: compute-1 with failure-timeout=120s
# there already: compute-2 with failure-timeout=120s
# there already: compute-3 with failure-timeout=120s

# the supervisors, one on each controller: one evacuates a host, and another one continues if it
# dies
# there already: nova-evacuate-clone, clone of nova-evacuate (ocf:openstack:nova-evacuate)

# on controllers only
# there already: nova-evacuate-on-controllers: nova-evacuate-clone has -INFINITY where #kind ne
# cluster

# tells the supervisors at once of lost nodes and fencings; without it they ask every second
pcs -f "$dir/after.xml" alert create id=nova-evac-alert path=/usr/sbin/nova-evac

# Errors and warnings of the cluster as it is, such as a failure of last night, are not in the way.
if ! crm_verify -VV --xml-file "$dir/after.xml" && crm_verify --xml-file "$dir/before.xml"; then
    echo "nothing was written: Pacemaker finds fault with what the configuration would be" >&2
    exit 1
fi
# crm_diff ends with 1 where there are differences.
crm_diff --no-version --original "$dir/before.xml" --new "$dir/after.xml" >"$dir/patch.xml" || [ $? = 1 ]
[ ! -s "$dir/patch.xml" ] || cibadmin --patch --xml-file "$dir/patch.xml"
