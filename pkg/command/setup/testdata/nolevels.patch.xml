<diff format="2">
  <version>
    <source admin_epoch="0" epoch="2" num_updates="0"/>
    <target admin_epoch="0" epoch="3" num_updates="0"/>
  </version>
  <!-- a fenced compute host must stay off until its instances have moved; nova-evac then powers it on -->
  <change operation="create" path="/cib/configuration/crm_config" position="0">
    <cluster_property_set id="cib-bootstrap-options">
      <nvpair id="cib-bootstrap-options-stonith-action" name="stonith-action" value="off"/>
      <nvpair id="cib-bootstrap-options-concurrent-fencing" name="concurrent-fencing" value="true"/>
      <nvpair id="cib-bootstrap-options-load-threshold" name="load-threshold" value="0%"/>
      <nvpair id="cib-bootstrap-options-enable-acl" name="enable-acl" value="true"/>
    </cluster_property_set>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='bmc']/operations/op[@id='bmc-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="bmc-monitor-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='bmc']/operations" position="1">
    <op id="bmc-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='bmc']" position="2">
    <meta_attributes id="bmc-meta_attributes">
      <nvpair id="bmc-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='other']/operations/op[@id='other-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="other-monitor-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='other']/operations" position="1">
    <op id="other-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='other']" position="2">
    <meta_attributes id="other-meta_attributes">
      <nvpair id="other-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='asked']/operations/op[@id='asked-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="asked-monitor-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='asked']/operations" position="1">
    <op id="asked-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='asked']" position="2">
    <meta_attributes id="asked-meta_attributes">
      <nvpair id="asked-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-1']/meta_attributes[@id='compute-1-meta_attributes']" position="1">
    <nvpair id="compute-1-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
  </change>
  <!-- otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-2']/meta_attributes[@id='compute-2-meta_attributes']" position="1">
    <nvpair id="compute-2-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
  </change>
  <!-- otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-3']/meta_attributes[@id='compute-3-meta_attributes']" position="1">
    <nvpair id="compute-3-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
  </change>
  <!-- Pacemaker calls this hook once a compute host is powered off; it records the host and marks it down in Nova -->
  <change operation="create" path="/cib/configuration/resources" position="6">
    <primitive id="fence-nova" class="stonith" type="fence_nova_evac">
      <instance_attributes id="fence-nova-instance_attributes">
        <nvpair id="fence-nova-instance_attributes-auth_url" name="auth_url" value="https://keystone.example.org:5000/v3"/>
        <nvpair id="fence-nova-instance_attributes-username" name="username" value="nova-evac"/>
        <nvpair id="fence-nova-instance_attributes-password_file" name="password_file" value="/etc/nova-evac/password"/>
        <nvpair id="fence-nova-instance_attributes-tenant_name" name="tenant_name" value="service"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="compute-1:compute-1"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_action_limit" name="pcmk_action_limit" value="-1"/>
      </instance_attributes>
      <operations>
        <op id="fence-nova-monitor-60s" name="monitor" interval="60s" timeout="20s"/>
      </operations>
      <meta_attributes id="fence-nova-meta_attributes">
        <nvpair id="fence-nova-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
      </meta_attributes>
    </primitive>
  </change>
  <!-- a silent host is waited for unless its BMC reports the power as off, so a network failure does not get healthy hosts powered off -->
  <change operation="create" path="/cib/configuration/resources" position="7">
    <primitive id="fence-patience" class="stonith" type="fence_nova_patience">
      <instance_attributes id="fence-patience-instance_attributes">
        <nvpair id="fence-patience-instance_attributes-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="compute-1"/>
        <nvpair id="fence-patience-instance_attributes-silence_timeout" name="silence_timeout" value="50"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_action_limit" name="pcmk_action_limit" value="-1"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="1"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_off_timeout" name="pcmk_off_timeout" value="80s"/>
      </instance_attributes>
      <operations>
        <op id="fence-patience-monitor-60s" name="monitor" interval="60s" timeout="20s"/>
      </operations>
      <meta_attributes id="fence-patience-meta_attributes">
        <nvpair id="fence-patience-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
      </meta_attributes>
    </primitive>
  </change>
  <!-- run a supervisor on each controller; one evacuates a host, and another takes over if it fails -->
  <change operation="create" path="/cib/configuration/resources" position="8">
    <clone id="nova-evacuate-clone">
      <meta_attributes id="nova-evacuate-clone-meta_attributes">
        <nvpair id="nova-evacuate-clone-meta_attributes-interleave" name="interleave" value="true"/>
      </meta_attributes>
      <primitive id="nova-evacuate" class="ocf" provider="openstack" type="nova-evacuate">
        <instance_attributes id="nova-evacuate-instance_attributes">
          <nvpair id="nova-evacuate-instance_attributes-auth_url" name="auth_url" value="https://keystone.example.org:5000/v3"/>
          <nvpair id="nova-evacuate-instance_attributes-username" name="username" value="nova-evac"/>
          <nvpair id="nova-evacuate-instance_attributes-password_file" name="password_file" value="/etc/nova-evac/password"/>
          <nvpair id="nova-evacuate-instance_attributes-tenant_name" name="tenant_name" value="service"/>
        </instance_attributes>
        <operations>
          <op id="nova-evacuate-start-0" name="start" interval="0" timeout="20s"/>
          <op id="nova-evacuate-stop-0" name="stop" interval="0" timeout="20s"/>
          <op id="nova-evacuate-monitor-10s" name="monitor" interval="10s" timeout="20s"/>
        </operations>
      </primitive>
    </clone>
  </change>
  <!-- run the supervisors on controllers only -->
  <change operation="create" path="/cib/configuration/constraints" position="0">
    <rsc_location id="nova-evacuate-on-controllers" rsc="nova-evacuate-clone" resource-discovery="never">
      <rule id="nova-evacuate-on-controllers-rule" score="-INFINITY">
        <expression id="nova-evacuate-on-controllers-rule-expression" attribute="#kind" operation="ne" value="cluster"/>
      </rule>
    </rsc_location>
  </change>
  <!-- a silent host is waited for unless its BMC reports the power as off, so a network failure does not get healthy hosts powered off -->
  <change operation="create" path="/cib/configuration" position="4">
    <fencing-topology>
      <fencing-level id="fl-compute-1-1" target="compute-1" index="1" devices="fence-patience"/>
      <fencing-level id="fl-compute-1-2" target="compute-1" index="2" devices="bmc,fence-nova"/>
    </fencing-topology>
  </change>
  <!-- notify the supervisors immediately of lost nodes and fencing; without this alert they poll every second -->
  <change operation="create" path="/cib/configuration" position="5">
    <alerts>
      <alert id="nova-evac-alert" path="/usr/sbin/nova-evac"/>
    </alerts>
  </change>
  <!-- with enable-acl=true, a remote node has no access to the CIB: its gate has to read the cluster's state, and a host that shuts down has to park its connection -->
  <change operation="create" path="/cib/configuration" position="6">
    <acls>
      <acl_role id="nova-evac-acl-read">
        <acl_permission id="nova-evac-acl-cluster-of-read" kind="read" xpath="/cib"/>
        <acl_permission id="nova-evac-acl-sections-of-read" kind="deny" xpath="/cib/configuration/*[self::alerts or self::acls or self::fencing-topology]"/>
        <acl_permission id="nova-evac-acl-bundles-of-read" kind="deny" xpath="/cib/configuration/resources/bundle"/>
        <acl_permission id="nova-evac-acl-parameters-of-read" kind="deny" xpath="/cib/configuration/*[not(self::nodes)]//instance_attributes"/>
        <acl_permission id="nova-evac-acl-history-of-read" kind="deny" xpath="/cib/status//lrm_resource[@type!='remote' and @type!='nova-evacuate' and @type!='NovaEvacuate']"/>
        <acl_permission id="nova-evac-acl-digests-of-read" kind="deny" xpath="/cib/status//nvpair[starts-with(@name,'#digests')]"/>
      </acl_role>
      <acl_role id="nova-evac-acl-park-compute-1">
        <acl_permission id="nova-evac-acl-constraint-of-park-compute-1" kind="write" xpath="/cib/configuration/constraints/rsc_location[@id='nova-evac-parked-compute-1' and @rsc='compute-1']"/>
      </acl_role>
      <acl_target id="nova-evac-acl-user-compute-1" name="compute-1">
        <role id="nova-evac-acl-read"/>
        <role id="nova-evac-acl-park-compute-1"/>
      </acl_target>
      <acl_role id="nova-evac-acl-park-compute-2">
        <acl_permission id="nova-evac-acl-constraint-of-park-compute-2" kind="write" xpath="/cib/configuration/constraints/rsc_location[@id='nova-evac-parked-compute-2' and @rsc='compute-2']"/>
      </acl_role>
      <acl_target id="nova-evac-acl-user-compute-2" name="compute-2">
        <role id="nova-evac-acl-read"/>
        <role id="nova-evac-acl-park-compute-2"/>
      </acl_target>
      <acl_role id="nova-evac-acl-park-compute-3">
        <acl_permission id="nova-evac-acl-constraint-of-park-compute-3" kind="write" xpath="/cib/configuration/constraints/rsc_location[@id='nova-evac-parked-compute-3' and @rsc='compute-3']"/>
      </acl_role>
      <acl_target id="nova-evac-acl-user-compute-3" name="compute-3">
        <role id="nova-evac-acl-read"/>
        <role id="nova-evac-acl-park-compute-3"/>
      </acl_target>
    </acls>
  </change>
</diff>
