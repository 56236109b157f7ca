#!/bin/sh
# Configures this cluster for nova-evac with crmsh. The commands edit a copy of the CIB, which is
# verified and then applied as a single patch, so concurrent changes are preserved.
set -eu
umask 077   # a CIB may contain passwords
dir=$(mktemp -d)
trap 'rm -r "$dir"' EXIT
cibadmin --query >"$dir/before.xml"
cp "$dir/before.xml" "$dir/after.xml"

# a fence device whose BMC is unreachable must not be restarted or moved, which would delay the
# fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs")
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="bmc-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="bmc"><operations><op id="bmc-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta bmc set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="other-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="other"><operations><op id="other-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta other set resource-stickiness 1
CIB_file="$dir/after.xml" cibadmin --modify --xml-text '<op id="asked-monitor-60s" on-fail="ignore"/>'
CIB_file="$dir/after.xml" cibadmin --modify --scope resources --xml-text '<primitive id="asked"><operations><op id="asked-start-0" name="start" interval="0" on-fail="ignore"/></operations></primitive>'
CIB_file="$dir/after.xml" crm resource meta asked set resource-stickiness 1

CIB_file="$dir/after.xml" crm configure load update - <<'END'
# Pacemaker calls this hook once a compute host is powered off; it records the host and marks it
# down in Nova
primitive fence-nova stonith:fence_nova_evac \
    params auth_url=https://keystone.example.org:5000/v3 username=nova-evac password_file=/etc/nova-evac/password tenant_name=service pcmk_host_check=static-list pcmk_host_map=compute-1:compute-1 pcmk_action_limit=-1 \
    meta resource-stickiness=1 \
    op monitor interval=60s timeout=20s

# a silent host is waited for unless its BMC reports the power as off, so a network failure does not
# get healthy hosts powered off
primitive fence-patience stonith:fence_nova_patience \
    params pcmk_host_check=static-list pcmk_host_list=compute-1 silence_timeout=50 pcmk_action_limit=-1 pcmk_off_retries=1 pcmk_off_timeout=80s \
    meta resource-stickiness=1 \
    op monitor interval=60s timeout=20s
END

CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration><fencing-topology><fencing-level id="fl-compute-1-1" target="compute-1" index="1" devices="fence-patience"/></fencing-topology></configuration>'

# Pacemaker calls a level's devices in order, so the hook runs only after the power is off
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration><fencing-topology><fencing-level id="fl-compute-1-2" target="compute-1" index="2" devices="bmc,fence-nova"/></fencing-topology></configuration>'

# only fenced hosts are evacuated
# already configured: property stonith-enabled=true

# a fenced compute host must stay off until its instances have moved; nova-evac then powers it on
CIB_file="$dir/after.xml" crm configure property stonith-action=off

# the fence device and the hook must both finish within this timeout
# already configured: property stonith-timeout=60s

# fence hosts that fail together concurrently; otherwise the second one waits for a minute
CIB_file="$dir/after.xml" crm configure property concurrent-fencing=true

# a busy cluster would otherwise fence one host at a time
CIB_file="$dir/after.xml" crm configure property load-threshold=0%

# detecting a failed host takes up to the monitor's interval plus its timeout
# already configured: compute-1 with op monitor interval=3s timeout=10s
# already configured: compute-2 with op monitor interval=3s timeout=10s
# already configured: compute-3 with op monitor interval=3s timeout=10s

# reconnect to a host that takes longer to boot than Pacemaker keeps trying
# already configured: compute-1 with failure-timeout=120s
# already configured: compute-2 with failure-timeout=120s
# already configured: compute-3 with failure-timeout=120s

# otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host
CIB_file="$dir/after.xml" crm resource meta compute-1 set resource-stickiness 1
CIB_file="$dir/after.xml" crm resource meta compute-2 set resource-stickiness 1
CIB_file="$dir/after.xml" crm resource meta compute-3 set resource-stickiness 1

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

# notify the supervisors immediately of lost nodes and fencing; without this alert they poll every
# second
alert nova-evac-alert "/usr/sbin/nova-evac"
END

# keep root on a compute host from forging a record, and from reading passwords in the CIB. Users of
# the group haclient then need roles, except root and hacluster
CIB_file="$dir/after.xml" crm configure property enable-acl=true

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
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration>
  <acls>
    <acl_role id="nova-evac-acl-park-compute-3">
      <acl_permission id="nova-evac-acl-constraint-of-park-compute-3" kind="write" xpath="/cib/configuration/constraints/rsc_location[@id=&apos;nova-evac-parked-compute-3&apos; and @rsc=&apos;compute-3&apos;]"/>
    </acl_role>
  </acls>
</configuration>'
CIB_file="$dir/after.xml" cibadmin --modify --allow-create --scope configuration --xml-text '<configuration>
  <acls>
    <acl_target id="nova-evac-acl-user-compute-3" name="compute-3">
      <role id="nova-evac-acl-read"/>
      <role id="nova-evac-acl-park-compute-3"/>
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
