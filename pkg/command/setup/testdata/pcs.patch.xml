<diff format="2">
  <version>
    <source admin_epoch="0" epoch="14" num_updates="0"/>
    <target admin_epoch="0" epoch="15" num_updates="0"/>
  </version>
  <!-- a fenced compute host must stay off until its instances have moved; nova-evac then powers it on -->
  <change operation="modify" path="/cib/configuration/crm_config/cluster_property_set[@id='cib-bootstrap-options']/nvpair[@id='cib-bootstrap-options-stonith-action']">
    <change-list>
      <change-attr name="value" operation="set" value="off" was="reboot"/>
    </change-list>
    <change-result>
      <nvpair id="cib-bootstrap-options-stonith-action" name="stonith-action" value="off"/>
    </change-result>
  </change>
  <!-- fence hosts that fail together concurrently; otherwise the second one waits for a minute -->
  <change operation="create" path="/cib/configuration/crm_config/cluster_property_set[@id='cib-bootstrap-options']" position="3">
    <nvpair id="cib-bootstrap-options-concurrent-fencing" name="concurrent-fencing" value="true"/>
  </change>
  <!-- a busy cluster would otherwise fence one host at a time -->
  <change operation="create" path="/cib/configuration/crm_config/cluster_property_set[@id='cib-bootstrap-options']" position="4">
    <nvpair id="cib-bootstrap-options-load-threshold" name="load-threshold" value="0%"/>
  </change>
  <!-- keep root on a compute host from forging a record, and from reading passwords in the CIB. Users of the group haclient then need roles, except root and hacluster -->
  <change operation="create" path="/cib/configuration/crm_config/cluster_property_set[@id='cib-bootstrap-options']" position="5">
    <nvpair id="cib-bootstrap-options-enable-acl" name="enable-acl" value="true"/>
  </change>
  <!-- reboot a fenced controller, because only compute hosts must stay off -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl1']/instance_attributes[@id='ipmi-ctl1-instance_attributes']" position="5">
    <nvpair id="ipmi-ctl1-instance_attributes-pcmk_off_action" name="pcmk_off_action" value="reboot"/>
  </change>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl1']/instance_attributes[@id='ipmi-ctl1-instance_attributes']" position="6">
    <nvpair id="ipmi-ctl1-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-ctl1']/operations/op[@id='ipmi-ctl1-monitor-interval-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" id="ipmi-ctl1-monitor-interval-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl1']/operations" position="1">
    <op id="ipmi-ctl1-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl1']" position="2">
    <meta_attributes id="ipmi-ctl1-meta_attributes">
      <nvpair id="ipmi-ctl1-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- reboot a fenced controller, because only compute hosts must stay off -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl2']/instance_attributes[@id='ipmi-ctl2-instance_attributes']" position="5">
    <nvpair id="ipmi-ctl2-instance_attributes-pcmk_off_action" name="pcmk_off_action" value="reboot"/>
  </change>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl2']/instance_attributes[@id='ipmi-ctl2-instance_attributes']" position="6">
    <nvpair id="ipmi-ctl2-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-ctl2']/operations/op[@id='ipmi-ctl2-monitor-interval-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" id="ipmi-ctl2-monitor-interval-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl2']/operations" position="1">
    <op id="ipmi-ctl2-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl2']" position="2">
    <meta_attributes id="ipmi-ctl2-meta_attributes">
      <nvpair id="ipmi-ctl2-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- reboot a fenced controller, because only compute hosts must stay off -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl3']/instance_attributes[@id='ipmi-ctl3-instance_attributes']" position="5">
    <nvpair id="ipmi-ctl3-instance_attributes-pcmk_off_action" name="pcmk_off_action" value="reboot"/>
  </change>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl3']/instance_attributes[@id='ipmi-ctl3-instance_attributes']" position="6">
    <nvpair id="ipmi-ctl3-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-ctl3']/operations/op[@id='ipmi-ctl3-monitor-interval-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" id="ipmi-ctl3-monitor-interval-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl3']/operations" position="1">
    <op id="ipmi-ctl3-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-ctl3']" position="2">
    <meta_attributes id="ipmi-ctl3-meta_attributes">
      <nvpair id="ipmi-ctl3-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-1']/instance_attributes[@id='ipmi-compute-1-instance_attributes']" position="5">
    <nvpair id="ipmi-compute-1-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-compute-1']/operations/op[@id='ipmi-compute-1-monitor-interval-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" id="ipmi-compute-1-monitor-interval-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-1']/operations" position="1">
    <op id="ipmi-compute-1-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-1']" position="2">
    <meta_attributes id="ipmi-compute-1-meta_attributes">
      <nvpair id="ipmi-compute-1-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-2']/instance_attributes[@id='ipmi-compute-2-instance_attributes']" position="5">
    <nvpair id="ipmi-compute-2-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-compute-2']/operations/op[@id='ipmi-compute-2-monitor-interval-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" id="ipmi-compute-2-monitor-interval-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-2']/operations" position="1">
    <op id="ipmi-compute-2-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-2']" position="2">
    <meta_attributes id="ipmi-compute-2-meta_attributes">
      <nvpair id="ipmi-compute-2-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- reconnect_interval can delay the fencing of a failed host: Pacemaker first tries to reconnect -->
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='compute-1']/instance_attributes[@id='compute-1-instance_attributes']/nvpair[@id='compute-1-instance_attributes-reconnect_interval']">
    <nvpair id="compute-1-instance_attributes-reconnect_interval" name="reconnect_interval" value="60"/>
  </change>
  <!-- detecting a failed host takes up to the monitor's interval plus its timeout -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='compute-1']/operations/op[@id='compute-1-monitor-interval-20']">
    <change-list>
      <change-attr name="interval" operation="set" value="3s" was="20"/>
      <change-attr name="timeout" operation="set" value="10s"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="3s" id="compute-1-monitor-interval-20" timeout="10s"/>
    </change-result>
  </change>
  <!-- Pacemaker may spend this timeout on each controller before it fences a host that is off -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='compute-1']/operations/op[@id='compute-1-start-interval-0s']">
    <change-list>
      <change-attr name="timeout" operation="set" value="20s" was="60s"/>
    </change-list>
    <change-result>
      <op name="start" interval="0s" timeout="20s" id="compute-1-start-interval-0s"/>
    </change-result>
  </change>
  <!-- reconnect to a host that takes longer to boot than Pacemaker keeps trying -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-1']" position="2">
    <meta_attributes id="compute-1-meta_attributes">
      <nvpair id="compute-1-meta_attributes-failure-timeout" name="failure-timeout" value="120s"/>
      <nvpair id="compute-1-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- reconnect_interval can delay the fencing of a failed host: Pacemaker first tries to reconnect -->
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='compute-2']/instance_attributes[@id='compute-2-instance_attributes']/nvpair[@id='compute-2-instance_attributes-reconnect_interval']">
    <nvpair id="compute-2-instance_attributes-reconnect_interval" name="reconnect_interval" value="60"/>
  </change>
  <!-- detecting a failed host takes up to the monitor's interval plus its timeout -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='compute-2']/operations/op[@id='compute-2-monitor-interval-20']">
    <change-list>
      <change-attr name="interval" operation="set" value="3s" was="20"/>
      <change-attr name="timeout" operation="set" value="10s"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="3s" id="compute-2-monitor-interval-20" timeout="10s"/>
    </change-result>
  </change>
  <!-- Pacemaker may spend this timeout on each controller before it fences a host that is off -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='compute-2']/operations/op[@id='compute-2-start-interval-0s']">
    <change-list>
      <change-attr name="timeout" operation="set" value="20s" was="60s"/>
    </change-list>
    <change-result>
      <op name="start" interval="0s" timeout="20s" id="compute-2-start-interval-0s"/>
    </change-result>
  </change>
  <!-- reconnect to a host that takes longer to boot than Pacemaker keeps trying -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-2']" position="2">
    <meta_attributes id="compute-2-meta_attributes">
      <nvpair id="compute-2-meta_attributes-failure-timeout" name="failure-timeout" value="120s"/>
      <nvpair id="compute-2-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- Pacemaker calls this hook once a compute host is powered off; it records the host and marks it down in Nova -->
  <change operation="create" path="/cib/configuration/resources" position="7">
    <primitive id="fence-nova" class="stonith" type="fence_nova_evac">
      <instance_attributes id="fence-nova-instance_attributes">
        <nvpair id="fence-nova-instance_attributes-cloud" name="cloud" value="prod"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="compute-1:compute-1.example.org;compute-2:compute-2.example.org"/>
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
  <change operation="create" path="/cib/configuration/resources" position="8">
    <primitive id="fence-patience" class="stonith" type="fence_nova_patience">
      <instance_attributes id="fence-patience-instance_attributes">
        <nvpair id="fence-patience-instance_attributes-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="compute-1 compute-2"/>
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
  <change operation="create" path="/cib/configuration/resources" position="9">
    <clone id="nova-evacuate-clone">
      <meta_attributes id="nova-evacuate-clone-meta_attributes">
        <nvpair id="nova-evacuate-clone-meta_attributes-interleave" name="interleave" value="true"/>
      </meta_attributes>
      <primitive id="nova-evacuate" class="ocf" provider="openstack" type="nova-evacuate">
        <instance_attributes id="nova-evacuate-instance_attributes">
          <nvpair id="nova-evacuate-instance_attributes-cloud" name="cloud" value="prod"/>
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
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fl-compute-1-1']">
    <change-list>
      <change-attr name="devices" operation="set" value="fence-patience" was="ipmi-compute-1"/>
    </change-list>
    <change-result>
      <fencing-level index="1" devices="fence-patience" target="compute-1" id="fl-compute-1-1"/>
    </change-result>
  </change>
  <!-- a silent host is waited for unless its BMC reports the power as off, so a network failure does not get healthy hosts powered off -->
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fl-compute-2-1']">
    <change-list>
      <change-attr name="devices" operation="set" value="fence-patience" was="ipmi-compute-2"/>
    </change-list>
    <change-result>
      <fencing-level index="1" devices="fence-patience" target="compute-2" id="fl-compute-2-1"/>
    </change-result>
  </change>
  <!-- Pacemaker calls a level's devices in order, so the hook runs only after the power is off -->
  <change operation="create" path="/cib/configuration/fencing-topology" position="5">
    <fencing-level id="fl-compute-1-2" target="compute-1" index="2" devices="ipmi-compute-1,fence-nova"/>
  </change>
  <!-- Pacemaker calls a level's devices in order, so the hook runs only after the power is off -->
  <change operation="create" path="/cib/configuration/fencing-topology" position="6">
    <fencing-level id="fl-compute-2-2" target="compute-2" index="2" devices="ipmi-compute-2,fence-nova"/>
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
    </acls>
  </change>
</diff>
