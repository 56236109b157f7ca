#!/bin/sh
# What this cluster needs for nova-evac, as pcs commands. It is made in a file, checked, and
# written as a whole, as a patch: what somebody else changes meanwhile stays.
set -eu
umask 077   # a CIB may hold passwords
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cibadmin --query >"$dir/before.xml"
cp "$dir/before.xml" "$dir/after.xml"

# a fenced compute host stays off until its instances have moved
# ipmi-compute-2 without pcmk_off_action; now: reboot
pcs -f "$dir/after.xml" stonith update ipmi-compute-2 pcmk_off_action=

# a fence device that is busy for a few seconds is retried; a failed fencing would cost a minute
pcs -f "$dir/after.xml" stonith update pdu-a pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update pdu-b pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-compute-3 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-rack pcmk_off_retries=20

# a fence device is not restarted while its BMC is unreachable: that would hold up the fencing of
# other hosts. Nor does it leave a controller that has lost the BMC network: see
# docs/reference/cluster.md, "Unreachable BMCs"
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="pdu-a-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="pdu-a"><operations><op id="pdu-a-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" pdu-a resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="pdu-b-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="pdu-b"><operations><op id="pdu-b-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" pdu-b resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-2-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-2"><operations><op id="ipmi-compute-2-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-compute-2 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-3-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-3"><operations><op id="ipmi-compute-3-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-compute-3 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-rack-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-rack"><operations><op id="ipmi-rack-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-rack resource-stickiness=1

# the hook has to know every compute host, with its name in Nova
# evac with
# pcmk_host_map=compute-1:c1.example.org;compute-2:c2.example.org;compute-3:compute-3;rack-1:rack-1;rack-2:rack-2;
# now: compute-1:c1.example.org;compute-2:c2.example.org
pcs -f "$dir/after.xml" stonith update evac 'pcmk_host_map=compute-1:c1.example.org;compute-2:c2.example.org;compute-3:compute-3;rack-1:rack-1;rack-2:rack-2'

# hosts that die together are recorded concurrently; by default the hook runs for one at a time
pcs -f "$dir/after.xml" stonith update evac pcmk_action_limit=-1

# symmetric-cluster=false: a resource or fence device runs only where a constraint allows it
case $(pcs --version) in
0.9.* | 0.10.* | 0.11.*) set -- '#kind' eq cluster ;;   # these know a rule in several arguments only
*) set -- '#kind eq cluster' ;;   # and these will not any more
esac
pcs -f "$dir/after.xml" constraint location evac rule score=0 constraint-id=evac-opt-in "$@"

# Pacemaker calls the devices in this order: the hook comes when the power is off
# level 1 of compute-1: pdu-a,pdu-b,evac; now: pdu-a,pdu-b
pcs -f "$dir/after.xml" stonith level delete 1 target compute-1
pcs -f "$dir/after.xml" stonith level add 1 compute-1 pdu-a pdu-b evac
# level 1 of compute-2: ipmi-compute-2,evac; now: ipmi-compute-2
pcs -f "$dir/after.xml" stonith level delete 1 target compute-2
pcs -f "$dir/after.xml" stonith level add 1 compute-2 ipmi-compute-2 evac
# level 2 of compute-2: pdu-a,evac; now: pdu-a
pcs -f "$dir/after.xml" stonith level delete 2 target compute-2
pcs -f "$dir/after.xml" stonith level add 2 compute-2 pdu-a evac
# level 1 of compute-3: ipmi-compute-3,evac; now: evac,ipmi-compute-3
pcs -f "$dir/after.xml" stonith level delete 1 target compute-3
pcs -f "$dir/after.xml" stonith level add 1 compute-3 ipmi-compute-3 evac

# nothing in this level cuts the power: with the hook in it, a host that runs would be evacuated
# no level 2 of compute-3; now: evac
pcs -f "$dir/after.xml" stonith level delete 2 target compute-3

# Pacemaker calls the devices in this order: the hook comes when the power is off
# level 1 of nodes like rack-.*: ipmi-rack,evac; now: ipmi-rack
pcs -f "$dir/after.xml" stonith level delete 1 target 'regexp%rack-.*'
pcs -f "$dir/after.xml" stonith level add 1 'regexp%rack-.*' ipmi-rack evac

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
# there already: compute-1 with op monitor interval=5s timeout=10s
pcs -f "$dir/after.xml" resource update compute-2 op monitor interval=3s timeout=10s
# there already: compute-3 with op monitor interval=3s timeout=10s
# there already: rack-1 with op monitor interval=3s timeout=10s
# there already: rack-2 with op monitor interval=3s timeout=10s

# brings a host back that boots for longer than Pacemaker tries to connect to it
# there already: compute-1 with failure-timeout=60s
pcs -f "$dir/after.xml" resource meta compute-2 failure-timeout=120s
# there already: compute-3 with failure-timeout=60s
# there already: rack-1 with failure-timeout=60s
# there already: rack-2 with failure-timeout=60s

# the supervisors, one on each controller: one evacuates a host, and another one continues if it
# dies
pcs -f "$dir/after.xml" resource create nova-evacuate ocf:openstack:nova-evacuate auth_url=https://keystone.example.org:5000/v3 username=nova-evac password_file=/etc/nova-evac/password tenant_name=service \
    op start interval=0 timeout=20s \
    op stop interval=0 timeout=20s \
    op monitor interval=10s timeout=20s
pcs -f "$dir/after.xml" resource clone nova-evacuate nova-evacuate-clone meta interleave=true

# on controllers only
case $(pcs --version) in
0.9.* | 0.10.* | 0.11.*) set -- '#kind' ne cluster ;;   # these know a rule in several arguments only
*) set -- '#kind ne cluster' ;;   # and these will not any more
esac
pcs -f "$dir/after.xml" constraint location nova-evacuate-clone rule resource-discovery=never score=-INFINITY constraint-id=nova-evacuate-on-controllers "$@"

# symmetric-cluster=false: a resource or fence device runs only where a constraint allows it
case $(pcs --version) in
0.9.* | 0.10.* | 0.11.*) set -- '#kind' eq cluster ;;   # these know a rule in several arguments only
*) set -- '#kind eq cluster' ;;   # and these will not any more
esac
pcs -f "$dir/after.xml" constraint location nova-evacuate-clone rule score=0 constraint-id=nova-evacuate-opt-in "$@"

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
