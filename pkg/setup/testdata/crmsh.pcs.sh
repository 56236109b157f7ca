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
pcs -f "$dir/after.xml" stonith update ipmi-ctl1 pcmk_off_action=reboot
pcs -f "$dir/after.xml" stonith update ipmi-ctl2 pcmk_off_action=reboot
pcs -f "$dir/after.xml" stonith update ipmi-ctl3 pcmk_off_action=reboot

# a fence device that is busy for a few seconds is retried; a failed fencing would cost a minute
pcs -f "$dir/after.xml" stonith update ipmi-ctl1 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-ctl2 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-ctl3 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-compute-1 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-compute-2 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-compute-3 pcmk_off_retries=20

# a fence device is not restarted while its BMC is unreachable: that would hold up the fencing of
# other hosts. Nor does it leave a controller that has lost the BMC network: see
# docs/reference/cluster.md, "Unreachable BMCs"
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl1-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl1"><operations><op id="ipmi-ctl1-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-ctl1 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl2-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl2"><operations><op id="ipmi-ctl2-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-ctl2 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl3-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl3"><operations><op id="ipmi-ctl3-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-ctl3 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-1-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-1"><operations><op id="ipmi-compute-1-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-compute-1 resource-stickiness=1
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

# the hook: Pacemaker calls it when the power of a compute host is off; it records the host and
# tells Nova that it is down
pcs -f "$dir/after.xml" stonith create fence-nova fence_nova_evac auth_url=https://keystone.example.org:5000/v3 username=nova-evac password_file=/etc/nova-evac/password tenant_name=service pcmk_host_check=static-list 'pcmk_host_map=compute-1:compute-1;compute-2:compute-2;compute-3:compute-3' pcmk_action_limit=-1 \
    op monitor interval=60s timeout=20s

# Pacemaker calls the devices in this order: the hook comes when the power is off
# level 1 of compute-1: ipmi-compute-1,fence-nova; now: ipmi-compute-1
pcs -f "$dir/after.xml" stonith level delete 1 target compute-1
pcs -f "$dir/after.xml" stonith level add 1 compute-1 ipmi-compute-1 fence-nova
# level 1 of compute-2: ipmi-compute-2,fence-nova; now: ipmi-compute-2
pcs -f "$dir/after.xml" stonith level delete 1 target compute-2
pcs -f "$dir/after.xml" stonith level add 1 compute-2 ipmi-compute-2 fence-nova
# level 1 of compute-3: ipmi-compute-3,fence-nova; now: ipmi-compute-3
pcs -f "$dir/after.xml" stonith level delete 1 target compute-3
pcs -f "$dir/after.xml" stonith level add 1 compute-3 ipmi-compute-3 fence-nova

# only a fenced host is evacuated
# there already: property stonith-enabled=true

# a fenced compute host stays off until its instances have moved; then nova-evac powers it on
pcs -f "$dir/after.xml" property set stonith-action=off

# the power device and the hook together have to finish within it
# there already: property stonith-timeout=60s

# two hosts that die together are fenced together; otherwise the second one waits for a minute
pcs -f "$dir/after.xml" property set concurrent-fencing=true

# a busy cluster would otherwise fence one host at a time
pcs -f "$dir/after.xml" property set load-threshold=0%

# the cluster notices a dead host after interval and timeout together
# compute-1 with op monitor interval=3s timeout=10s; now: interval=20s timeout=the default
pcs -f "$dir/after.xml" resource update compute-1 op monitor interval=3s timeout=10s
# compute-2 with op monitor interval=3s timeout=10s; now: interval=20s timeout=the default
pcs -f "$dir/after.xml" resource update compute-2 op monitor interval=3s timeout=10s
# compute-3 with op monitor interval=3s timeout=10s; now: interval=20s timeout=the default
pcs -f "$dir/after.xml" resource update compute-3 op monitor interval=3s timeout=10s

# brings a host back that boots for longer than Pacemaker tries to connect to it
pcs -f "$dir/after.xml" resource meta compute-1 failure-timeout=120s
pcs -f "$dir/after.xml" resource meta compute-2 failure-timeout=120s
pcs -f "$dir/after.xml" resource meta compute-3 failure-timeout=120s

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
