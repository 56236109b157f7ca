#!/bin/sh
# What this cluster needs for nova-evac, as crmsh commands. It is made in a file, checked, and
# written as a whole, as a patch: what somebody else changes meanwhile stays.
set -eu
umask 077   # a CIB may hold passwords
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cibadmin --query >"$dir/before.xml"
cp "$dir/before.xml" "$dir/after.xml"

# a fenced controller is rebooted: only compute hosts have to stay off
CIB_file="$dir/after.xml" crm resource param ipmi-ctl1 set pcmk_off_action reboot
CIB_file="$dir/after.xml" crm resource param ipmi-ctl2 set pcmk_off_action reboot
CIB_file="$dir/after.xml" crm resource param ipmi-ctl3 set pcmk_off_action reboot

# a fence device that is busy for a few seconds is retried; a failed fencing would cost a minute
CIB_file="$dir/after.xml" crm resource param ipmi-ctl1 set pcmk_off_retries 20
CIB_file="$dir/after.xml" crm resource param ipmi-ctl2 set pcmk_off_retries 20
CIB_file="$dir/after.xml" crm resource param ipmi-ctl3 set pcmk_off_retries 20
CIB_file="$dir/after.xml" crm resource param ipmi-compute-1 set pcmk_off_retries 20
CIB_file="$dir/after.xml" crm resource param ipmi-compute-2 set pcmk_off_retries 20
CIB_file="$dir/after.xml" crm resource param ipmi-compute-3 set pcmk_off_retries 20

# a fence device is not restarted while its BMC is unreachable: that would hold up the fencing of
# other hosts. Nor does it leave a controller that has lost the BMC network: see
# docs/reference/cluster.md, "Unreachable BMCs"
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl1-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl1"><operations><op id="ipmi-ctl1-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-ctl1 set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl2-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl2"><operations><op id="ipmi-ctl2-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-ctl2 set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl3-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl3"><operations><op id="ipmi-ctl3-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-ctl3 set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-1-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-1"><operations><op id="ipmi-compute-1-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-compute-1 set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-2-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-2"><operations><op id="ipmi-compute-2-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-compute-2 set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-3-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-3"><operations><op id="ipmi-compute-3-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta ipmi-compute-3 set resource-stickiness 1

CIB_file="$dir/after.xml" crm configure load update - <<'END'
# the hook: Pacemaker calls it when the power of a compute host is off; it records the host and
# tells Nova that it is down
primitive fence-nova stonith:fence_nova_evac \
    params auth_url=https://keystone.example.org:5000/v3 username=nova-evac password_file=/etc/nova-evac/password tenant_name=service pcmk_host_check=static-list pcmk_host_map="compute-1:compute-1;compute-2:compute-2;compute-3:compute-3" pcmk_action_limit=-1 \
    op monitor interval=60s timeout=20s

# the device that asks hosts: it is for all of them at once, and is asked once
primitive fence-patience stonith:fence_nova_patience \
    params pcmk_host_check=static-list pcmk_host_list="compute-1 compute-2 compute-3" pcmk_action_limit=-1 pcmk_off_retries=1 pcmk_off_timeout=120s \
    op monitor interval=60s timeout=20s
END

# hosts that fall silent together are asked for a while before their power is cut: a switch that
# reboots has none of them shot
# level 1 of compute-1: fence-patience; now: ipmi-compute-1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-2" devices="fence-patience"/>'
# level 1 of compute-2: fence-patience; now: ipmi-compute-2
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-3" devices="fence-patience"/>'
# level 1 of compute-3: fence-patience; now: ipmi-compute-3
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<fencing-level id="fencing-4" devices="fence-patience"/>'

# Pacemaker calls the devices in this order: the hook comes when the power is off
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration><fencing-topology><fencing-level id="fl-compute-1-2" target="compute-1" index="2" devices="ipmi-compute-1,fence-nova"/></fencing-topology></configuration>'
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration><fencing-topology><fencing-level id="fl-compute-2-2" target="compute-2" index="2" devices="ipmi-compute-2,fence-nova"/></fencing-topology></configuration>'
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration><fencing-topology><fencing-level id="fl-compute-3-2" target="compute-3" index="2" devices="ipmi-compute-3,fence-nova"/></fencing-topology></configuration>'

# only a fenced host is evacuated
# there already: property stonith-enabled=true

# a fenced compute host stays off until its instances have moved; then nova-evac powers it on
CIB_file="$dir/after.xml" crm configure property stonith-action=off

# the power device and the hook together have to finish within it
# there already: property stonith-timeout=60s

# two hosts that die together are fenced together; otherwise the second one waits for a minute
CIB_file="$dir/after.xml" crm configure property concurrent-fencing=true

# a busy cluster would otherwise fence one host at a time
CIB_file="$dir/after.xml" crm configure property load-threshold=0%

# the cluster notices a dead host after interval and timeout together
# compute-1 with op monitor interval=3s timeout=10s; now: interval=20s timeout=the default
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="compute-1-monitor-20s" interval="3s" timeout="10s"/>'
# compute-2 with op monitor interval=3s timeout=10s; now: interval=20s timeout=the default
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="compute-2-monitor-20s" interval="3s" timeout="10s"/>'
# compute-3 with op monitor interval=3s timeout=10s; now: interval=20s timeout=the default
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="compute-3-monitor-20s" interval="3s" timeout="10s"/>'

# brings a host back that boots for longer than Pacemaker tries to connect to it; until then
# Pacemaker remembers which hosts fell silent together
CIB_file="$dir/after.xml" crm resource meta compute-1 set failure-timeout 300s
CIB_file="$dir/after.xml" crm resource meta compute-2 set failure-timeout 300s
CIB_file="$dir/after.xml" crm resource meta compute-3 set failure-timeout 300s

CIB_file="$dir/after.xml" crm configure load update - <<'END'
# the supervisors, one on each controller: one evacuates a host, and another one continues if it
# dies
primitive nova-evacuate ocf:openstack:nova-evacuate \
    params auth_url=https://keystone.example.org:5000/v3 username=nova-evac password_file=/etc/nova-evac/password tenant_name=service \
    op start interval=0 timeout=20s \
    op stop interval=0 timeout=20s \
    op monitor interval=10s timeout=20s
clone nova-evacuate-clone nova-evacuate \
    meta interleave=true

# on controllers only
location nova-evacuate-on-controllers nova-evacuate-clone resource-discovery=never \
    rule -inf: #kind ne cluster

# tells the supervisors at once of lost nodes and fencings; without it they ask every second
alert nova-evac-alert "/usr/sbin/nova-evac"
END

# Errors and warnings of the cluster as it is, such as a failure of last night, are not in the way.
if ! crm_verify -VV --xml-file "$dir/after.xml" && crm_verify --xml-file "$dir/before.xml"; then
    echo "nothing was written: Pacemaker finds fault with what the configuration would be" >&2
    exit 1
fi
# crm_diff ends with 1 where there are differences.
crm_diff --no-version --original "$dir/before.xml" --new "$dir/after.xml" >"$dir/patch.xml" || [ $? = 1 ]
[ ! -s "$dir/patch.xml" ] || cibadmin --patch --xml-file "$dir/patch.xml"
