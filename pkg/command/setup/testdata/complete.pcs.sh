#!/bin/sh
# Configures this cluster for nova-evac with pcs. The commands edit a copy of the CIB, which is
# verified and then applied as a single patch, so concurrent changes are preserved.
set -eu
umask 077   # a CIB may contain passwords
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cibadmin --query >"$dir/before.xml"
cp "$dir/before.xml" "$dir/after.xml"

# reboot a fenced controller, because only compute hosts must stay off
# already configured: bmc-ctl with pcmk_off_action=reboot

# retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a
# minute
# already configured: bmc-ctl with pcmk_off_retries=20
# already configured: bmc with pcmk_off_retries=20

# a fence device whose BMC is unreachable must not be restarted or moved, which would delay the
# fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs")
# already configured: bmc-ctl with op monitor interval=60s on-fail=ignore
# already configured: bmc-ctl with op start interval=0 on-fail=ignore
# already configured: bmc with op monitor interval=60s on-fail=ignore
# already configured: bmc with op start interval=0 on-fail=ignore

# the hook needs the Nova host name of every compute host
# already configured: fence-nova with
# pcmk_host_map=compute-1:compute-1;compute-2:compute-2;compute-3:compute-3

# record hosts that fail together concurrently; by default Pacemaker runs the hook for one host at a
# time
# already configured: fence-nova with pcmk_action_limit=-1

# Pacemaker calls a level's devices in order, so the hook runs only after the power is off
# already configured: level 1 of compute-1: bmc,fence-nova
# already configured: level 1 of compute-2: bmc,fence-nova
# already configured: level 1 of compute-3: bmc,fence-nova

# only fenced hosts are evacuated
# already configured: property stonith-enabled=true

# a fenced compute host must stay off until its instances have moved; nova-evac then powers it on
# already configured: property stonith-action=off

# the fence device and the hook must both finish within this timeout
# already configured: property stonith-timeout=60s

# fence hosts that fail together concurrently; otherwise the second one waits for a minute
# already configured: property concurrent-fencing=true

# a busy cluster would otherwise fence one host at a time
# already configured: property load-threshold=0%

# detecting a failed host takes up to the monitor's interval plus its timeout
# already configured: compute-1 with op monitor interval=3s timeout=10s
# already configured: compute-2 with op monitor interval=3s timeout=10s
# already configured: compute-3 with op monitor interval=3s timeout=10s

# reconnect to a host that takes longer to boot than Pacemaker keeps trying
# already configured: compute-1 with failure-timeout=120s
# already configured: compute-2 with failure-timeout=120s
# already configured: compute-3 with failure-timeout=120s

# run a supervisor on each controller; one evacuates a host, and another takes over if it fails
# already configured: nova-evacuate-clone, clone of nova-evacuate (ocf:openstack:nova-evacuate)

# run the supervisors on controllers only
# already configured: nova-evacuate-on-controllers: nova-evacuate-clone has -INFINITY where #kind ne
# cluster

# notify the supervisors immediately of lost nodes and fencing; without this alert they poll every
# second
pcs -f "$dir/after.xml" alert create id=nova-evac-alert path=/usr/sbin/nova-evac

# Errors and warnings that the cluster already has, such as an old failure, do not stop the script.
if ! crm_verify -VV --xml-file "$dir/after.xml" && crm_verify --xml-file "$dir/before.xml"; then
    echo "nothing was written: the resulting configuration would be invalid" >&2
    exit 1
fi
# crm_diff exits with 1 if the files differ.
crm_diff --no-version --original "$dir/before.xml" --new "$dir/after.xml" >"$dir/patch.xml" || [ $? = 1 ]
[ ! -s "$dir/patch.xml" ] || cibadmin --patch --xml-file "$dir/patch.xml"
