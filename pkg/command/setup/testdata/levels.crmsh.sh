#!/bin/sh
# Configures this cluster for nova-evac with crmsh. The commands edit a copy of the CIB, which is
# verified and then applied as a single patch, so concurrent changes are preserved.
set -eu
umask 077   # a CIB may contain passwords
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cibadmin --query >"$dir/before.xml"
cp "$dir/before.xml" "$dir/after.xml"

# a fenced compute host must stay off until its instances have moved
# ipmi-compute-2 without pcmk_off_action; currently: reboot
CIB_file="$dir/after.xml" crm resource param ipmi-compute-2 delete pcmk_off_action

# retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a
# minute
CIB_file="$dir/after.xml" crm resource param pdu-a set pcmk_off_retries 20
CIB_file="$dir/after.xml" crm resource param pdu-b set pcmk_off_retries 20

# try a fence device only once if another follows, because each attempt on a silent BMC takes half a
# minute
CIB_file="$dir/after.xml" crm resource param ipmi-compute-2 set pcmk_off_retries 1

# retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a
# minute
CIB_file="$dir/after.xml" crm resource param ipmi-compute-3 set pcmk_off_retries 20
CIB_file="$dir/after.xml" crm resource param ipmi-rack set pcmk_off_retries 20

# a fence device whose BMC is unreachable must not be restarted or moved, which would delay the
# fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs")
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="pdu-a-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="pdu-a"><operations><op id="pdu-a-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta pdu-a set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="pdu-b-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="pdu-b"><operations><op id="pdu-b-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta pdu-b set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-2-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-2"><operations><op id="ipmi-compute-2-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-compute-2 set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-3-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-3"><operations><op id="ipmi-compute-3-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-compute-3 set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-rack-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-rack"><operations><op id="ipmi-rack-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-rack set resource-stickiness 1

# the hook needs the Nova host name of every compute host
# evac with
# pcmk_host_map=compute-1:c1.example.org;compute-2:c2.example.org;compute-3:compute-3;rack-1:rack-1;rack-2:rack-2;
# currently: compute-1:c1.example.org;compute-2:c2.example.org
CIB_file="$dir/after.xml" crm resource param evac set pcmk_host_map 'compute-1:c1.example.org;compute-2:c2.example.org;compute-3:compute-3;rack-1:rack-1;rack-2:rack-2'

# record hosts that fail together concurrently; by default Pacemaker runs the hook for one host at a
# time
CIB_file="$dir/after.xml" crm resource param evac set pcmk_action_limit -1

CIB_file="$dir/after.xml" crm configure load update - <<'END'
# with symmetric-cluster=false, a resource or fence device runs only where a constraint allows it
location evac-opt-in evac \
    rule 0: #kind eq cluster
END

# Pacemaker calls a level's devices in order, so the hook runs only after the power is off
# level 1 of compute-1: pdu-a,pdu-b,evac; currently: pdu-a,pdu-b
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-1" devices="pdu-a,pdu-b,evac"/>'
# level 1 of compute-2: ipmi-compute-2,evac; currently: ipmi-compute-2
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-2" devices="ipmi-compute-2,evac"/>'
# level 2 of compute-2: pdu-a,evac; currently: pdu-a
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-3" devices="pdu-a,evac"/>'
# level 1 of compute-3: ipmi-compute-3,evac; currently: evac,ipmi-compute-3
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-4" devices="ipmi-compute-3,evac"/>'

# no device in this level cuts the power, so the hook would have a running host evacuated (split
# brain)
# no level 2 of compute-3; currently: evac
CIB_file="$dir/after.xml" cibadmin --delete --xml-text '<fencing-level id="fencing-5"/>'

# Pacemaker calls a level's devices in order, so the hook runs only after the power is off
# level 1 of nodes matching rack-.*: ipmi-rack,evac; currently: ipmi-rack
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-6" devices="ipmi-rack,evac"/>'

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
# already configured: compute-1 with op monitor interval=5s timeout=10s
CIB_file="$dir/after.xml" crm configure monitor compute-2 3s:10s
# already configured: compute-3 with op monitor interval=3s timeout=10s
# already configured: rack-1 with op monitor interval=3s timeout=10s
# already configured: rack-2 with op monitor interval=3s timeout=10s

# Pacemaker fences a host that is off only if it still remembers a failed connection from each
# controller
# compute-1 with failure-timeout=120s; currently: 60s
CIB_file="$dir/after.xml" crm resource meta compute-1 set failure-timeout 120s

# reconnect to a host that takes longer to boot than Pacemaker keeps trying
CIB_file="$dir/after.xml" crm resource meta compute-2 set failure-timeout 120s

# Pacemaker fences a host that is off only if it still remembers a failed connection from each
# controller
# compute-3 with failure-timeout=120s; currently: 60s
CIB_file="$dir/after.xml" crm resource meta compute-3 set failure-timeout 120s
# rack-1 with failure-timeout=120s; currently: 60s
CIB_file="$dir/after.xml" crm resource meta rack-1 set failure-timeout 120s
# rack-2 with failure-timeout=120s; currently: 60s
CIB_file="$dir/after.xml" crm resource meta rack-2 set failure-timeout 120s

# otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host
CIB_file="$dir/after.xml" crm resource meta compute-1 set resource-stickiness 1
CIB_file="$dir/after.xml" crm resource meta compute-2 set resource-stickiness 1
CIB_file="$dir/after.xml" crm resource meta compute-3 set resource-stickiness 1
CIB_file="$dir/after.xml" crm resource meta rack-1 set resource-stickiness 1
CIB_file="$dir/after.xml" crm resource meta rack-2 set resource-stickiness 1

CIB_file="$dir/after.xml" crm configure load update - <<'END'
# run a supervisor on each controller; one evacuates a host, and another takes over if it fails
primitive nova-evacuate ocf:openstack:nova-evacuate \
    params auth_url=https://keystone.example.org:5000/v3 username=nova-evac password_file=/etc/nova-evac/password tenant_name=service \
    op start interval=0 timeout=20s \
    op stop interval=0 timeout=20s \
    op monitor interval=10s timeout=20s
clone nova-evacuate-clone nova-evacuate \
    meta interleave=true

# run the supervisors on controllers only
location nova-evacuate-on-controllers nova-evacuate-clone resource-discovery=never \
    rule -inf: #kind ne cluster

# with symmetric-cluster=false, a resource or fence device runs only where a constraint allows it
location nova-evacuate-opt-in nova-evacuate-clone \
    rule 0: #kind eq cluster

# notify the supervisors immediately of lost nodes and fencing; without this alert they poll every
# second
alert nova-evac-alert "/usr/sbin/nova-evac"
END

# Errors and warnings that the cluster already has, such as an old failure, do not stop the script.
if ! crm_verify -VV --xml-file "$dir/after.xml" && crm_verify --xml-file "$dir/before.xml"; then
    echo "nothing was written: the resulting configuration would be invalid" >&2
    exit 1
fi
# crm_diff exits with 1 if the files differ.
crm_diff --no-version --original "$dir/before.xml" --new "$dir/after.xml" >"$dir/patch.xml" || [ $? = 1 ]
[ ! -s "$dir/patch.xml" ] || cibadmin --patch --xml-file "$dir/patch.xml"
