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
pcs -f "$dir/after.xml" stonith update ipmi-ctl1 pcmk_off_action=reboot
pcs -f "$dir/after.xml" stonith update ipmi-ctl2 pcmk_off_action=reboot
pcs -f "$dir/after.xml" stonith update ipmi-ctl3 pcmk_off_action=reboot

# retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a
# minute
pcs -f "$dir/after.xml" stonith update ipmi-ctl1 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-ctl2 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-ctl3 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-compute-1 pcmk_off_retries=20
pcs -f "$dir/after.xml" stonith update ipmi-compute-2 pcmk_off_retries=20

# a fence device whose BMC is unreachable must not be restarted or moved, which would delay the
# fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs")
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl1-monitor-interval-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl1"><operations><op id="ipmi-ctl1-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-ctl1 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl2-monitor-interval-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl2"><operations><op id="ipmi-ctl2-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-ctl2 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-ctl3-monitor-interval-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-ctl3"><operations><op id="ipmi-ctl3-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-ctl3 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-1-monitor-interval-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-1"><operations><op id="ipmi-compute-1-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-compute-1 resource-stickiness=1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="ipmi-compute-2-monitor-interval-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="ipmi-compute-2"><operations><op id="ipmi-compute-2-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
case $(pcs --version) in
0.9.* | 0.10.*) set -- resource meta ;;
*) set -- stonith meta ;;
esac
pcs -f "$dir/after.xml" "$@" ipmi-compute-2 resource-stickiness=1

# Pacemaker calls this hook once a compute host is powered off; it records the host and marks it
# down in Nova
pcs -f "$dir/after.xml" stonith create fence-nova fence_nova_evac cloud=prod pcmk_host_check=static-list 'pcmk_host_map=compute-1:compute-1.example.org;compute-2:compute-2.example.org' pcmk_action_limit=-1 \
    op monitor interval=60s timeout=20s \
    meta resource-stickiness=1

# a silent host is waited for unless its BMC reports the power as off, so a network failure does not
# get healthy hosts powered off
pcs -f "$dir/after.xml" stonith create fence-patience fence_nova_patience pcmk_host_check=static-list 'pcmk_host_list=compute-1 compute-2' silence_timeout=50 pcmk_action_limit=-1 pcmk_off_retries=1 pcmk_off_timeout=80s \
    op monitor interval=60s timeout=20s \
    meta resource-stickiness=1
# level 1 of compute-1: fence-patience; currently: ipmi-compute-1
pcs -f "$dir/after.xml" stonith level delete 1 target compute-1
pcs -f "$dir/after.xml" stonith level add 1 compute-1 fence-patience
# level 1 of compute-2: fence-patience; currently: ipmi-compute-2
pcs -f "$dir/after.xml" stonith level delete 1 target compute-2
pcs -f "$dir/after.xml" stonith level add 1 compute-2 fence-patience

# Pacemaker calls a level's devices in order, so the hook runs only after the power is off
pcs -f "$dir/after.xml" stonith level add 2 compute-1 ipmi-compute-1 fence-nova
pcs -f "$dir/after.xml" stonith level add 2 compute-2 ipmi-compute-2 fence-nova

# only fenced hosts are evacuated
# already configured: property stonith-enabled=true

# a fenced compute host must stay off until its instances have moved; nova-evac then powers it on
# property stonith-action=off; currently: reboot
pcs -f "$dir/after.xml" property set stonith-action=off

# the fence device and the hook must both finish within this timeout
# already configured: property stonith-timeout=120s

# fence hosts that fail together concurrently; otherwise the second one waits for a minute
pcs -f "$dir/after.xml" property set concurrent-fencing=true

# a busy cluster would otherwise fence one host at a time
pcs -f "$dir/after.xml" property set load-threshold=0%

# detecting a failed host takes up to the monitor's interval plus its timeout
# compute-1 with op monitor interval=3s timeout=10s; currently: interval=20 timeout=the default
pcs -f "$dir/after.xml" resource update compute-1 op monitor interval=3s timeout=10s
# compute-2 with op monitor interval=3s timeout=10s; currently: interval=20 timeout=the default
pcs -f "$dir/after.xml" resource update compute-2 op monitor interval=3s timeout=10s

# reconnect_interval can delay the fencing of a failed host: Pacemaker first tries to reconnect
# compute-1 without reconnect_interval; currently: 60
pcs -f "$dir/after.xml" resource update compute-1 reconnect_interval=
# compute-2 without reconnect_interval; currently: 60
pcs -f "$dir/after.xml" resource update compute-2 reconnect_interval=

# Pacemaker may spend this timeout on each controller before it fences a host that is off
# compute-1 with op start interval=0s timeout=20s; currently: timeout=60s
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="compute-1-start-interval-0s" timeout="20s"/>'
# compute-2 with op start interval=0s timeout=20s; currently: timeout=60s
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="compute-2-start-interval-0s" timeout="20s"/>'

# reconnect to a host that takes longer to boot than Pacemaker keeps trying
pcs -f "$dir/after.xml" resource meta compute-1 failure-timeout=120s
pcs -f "$dir/after.xml" resource meta compute-2 failure-timeout=120s

# otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host
pcs -f "$dir/after.xml" resource meta compute-1 resource-stickiness=1
pcs -f "$dir/after.xml" resource meta compute-2 resource-stickiness=1

# run a supervisor on each controller; one evacuates a host, and another takes over if it fails
pcs -f "$dir/after.xml" resource create nova-evacuate ocf:openstack:nova-evacuate cloud=prod \
    op start interval=0 timeout=20s \
    op stop interval=0 timeout=20s \
    op monitor interval=10s timeout=20s
pcs -f "$dir/after.xml" resource clone nova-evacuate nova-evacuate-clone meta interleave=true

# run the supervisors on controllers only
case $(pcs --version) in
0.9.* | 0.10.* | 0.11.*) set -- '#kind' ne cluster ;;   # these versions need a rule as separate arguments
*) set -- '#kind ne cluster' ;;   # later versions deprecate that form
esac
pcs -f "$dir/after.xml" constraint location nova-evacuate-clone rule resource-discovery=never score=-INFINITY constraint-id=nova-evacuate-on-controllers "$@"

# notify the supervisors immediately of lost nodes and fencing; without this alert they poll every
# second
pcs -f "$dir/after.xml" alert create id=nova-evac-alert path=/usr/sbin/nova-evac

# keep root on a compute host from forging a record, and from reading passwords in the CIB. Users of
# the group haclient then need roles, except root and hacluster
pcs -f "$dir/after.xml" property set enable-acl=true

# with enable-acl=true, a remote node has no access to the CIB: its gate has to read the cluster's
# state, and a host that shuts down has to park its connection
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration>
  <acls>
    <acl_role id="nova-evac-acl-read">
      <acl_permission id="nova-evac-acl-cluster-of-read" kind="read" xpath="/cib"/>
      <acl_permission id="nova-evac-acl-sections-of-read" kind="deny" xpath="/cib/configuration/*[self::alerts or self::acls or self::fencing-topology]"/>
      <acl_permission id="nova-evac-acl-bundles-of-read" kind="deny" xpath="/cib/configuration/resources/bundle"/>
      <acl_permission id="nova-evac-acl-parameters-of-read" kind="deny" xpath="/cib/configuration/*[not(self::nodes)]//instance_attributes"/>
      <acl_permission id="nova-evac-acl-history-of-read" kind="deny" xpath="/cib/status//lrm_resource[@type!=&apos;remote&apos; and @type!=&apos;nova-evacuate&apos; and @type!=&apos;NovaEvacuate&apos;]"/>
      <acl_permission id="nova-evac-acl-digests-of-read" kind="deny" xpath="/cib/status//nvpair[starts-with(@name,&apos;#digests&apos;)]"/>
    </acl_role>
  </acls>
</configuration>'
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration>
  <acls>
    <acl_role id="nova-evac-acl-park-compute-1">
      <acl_permission id="nova-evac-acl-constraint-of-park-compute-1" kind="write" xpath="/cib/configuration/constraints/rsc_location[@id=&apos;nova-evac-parked-compute-1&apos; and @rsc=&apos;compute-1&apos;]"/>
    </acl_role>
  </acls>
</configuration>'
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration>
  <acls>
    <acl_target id="nova-evac-acl-user-compute-1" name="compute-1">
      <role id="nova-evac-acl-read"/>
      <role id="nova-evac-acl-park-compute-1"/>
    </acl_target>
  </acls>
</configuration>'
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration>
  <acls>
    <acl_role id="nova-evac-acl-park-compute-2">
      <acl_permission id="nova-evac-acl-constraint-of-park-compute-2" kind="write" xpath="/cib/configuration/constraints/rsc_location[@id=&apos;nova-evac-parked-compute-2&apos; and @rsc=&apos;compute-2&apos;]"/>
    </acl_role>
  </acls>
</configuration>'
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration>
  <acls>
    <acl_target id="nova-evac-acl-user-compute-2" name="compute-2">
      <role id="nova-evac-acl-read"/>
      <role id="nova-evac-acl-park-compute-2"/>
    </acl_target>
  </acls>
</configuration>'

# Errors and warnings that the cluster already has, such as an old failure, do not stop the script.
if ! crm_verify -VV --xml-file "$dir/after.xml" && crm_verify --xml-file "$dir/before.xml"; then
    echo "nothing was written: the resulting configuration would be invalid" >&2
    exit 1
fi
# crm_diff exits with 1 if the files differ.
crm_diff --no-version --original "$dir/before.xml" --new "$dir/after.xml" >"$dir/patch.xml" || [ $? = 1 ]
[ ! -s "$dir/patch.xml" ] || cibadmin --patch --xml-file "$dir/patch.xml"
