<diff format="2">
  <version>
    <source admin_epoch="0" epoch="2" num_updates="0"/>
    <target admin_epoch="0" epoch="3" num_updates="0"/>
  </version>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='pdu-a']/instance_attributes[@id='pdu-a-instance_attributes']" position="2">
    <nvpair id="pdu-a-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='pdu-a']/operations/op[@id='pdu-a-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="pdu-a-monitor-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='pdu-a']/operations" position="1">
    <op id="pdu-a-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='pdu-a']" position="2">
    <meta_attributes id="pdu-a-meta_attributes">
      <nvpair id="pdu-a-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='pdu-b']/instance_attributes[@id='pdu-b-instance_attributes']" position="2">
    <nvpair id="pdu-b-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='pdu-b']/operations/op[@id='pdu-b-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="pdu-b-monitor-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='pdu-b']/operations" position="1">
    <op id="pdu-b-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='pdu-b']" position="2">
    <meta_attributes id="pdu-b-meta_attributes">
      <nvpair id="pdu-b-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- try a fence device only once if another follows, because each attempt on a silent BMC takes half a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-2']/instance_attributes[@id='ipmi-compute-2-instance_attributes']" position="2">
    <nvpair id="ipmi-compute-2-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="1"/>
  </change>
  <!-- a fenced compute host must stay off until its instances have moved -->
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='ipmi-compute-2']/instance_attributes[@id='ipmi-compute-2-instance_attributes']/nvpair[@id='ipmi-compute-2-instance_attributes-pcmk_off_action']">
    <nvpair name="pcmk_off_action" value="reboot" id="ipmi-compute-2-instance_attributes-pcmk_off_action"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-compute-2']/operations/op[@id='ipmi-compute-2-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="ipmi-compute-2-monitor-60s" on-fail="ignore"/>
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
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-3']/instance_attributes[@id='ipmi-compute-3-instance_attributes']" position="2">
    <nvpair id="ipmi-compute-3-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-compute-3']/operations/op[@id='ipmi-compute-3-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="ipmi-compute-3-monitor-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-3']/operations" position="1">
    <op id="ipmi-compute-3-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-compute-3']" position="2">
    <meta_attributes id="ipmi-compute-3-meta_attributes">
      <nvpair id="ipmi-compute-3-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- retry a fence device that is briefly busy, because a failed fencing delays the evacuation by a minute -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-rack']/instance_attributes[@id='ipmi-rack-instance_attributes']" position="1">
    <nvpair id="ipmi-rack-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='ipmi-rack']/operations/op[@id='ipmi-rack-monitor-60s']">
    <change-list>
      <change-attr name="on-fail" operation="set" value="ignore"/>
    </change-list>
    <change-result>
      <op name="monitor" interval="60s" timeout="20s" id="ipmi-rack-monitor-60s" on-fail="ignore"/>
    </change-result>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-rack']/operations" position="1">
    <op id="ipmi-rack-start-0" name="start" interval="0" on-fail="ignore"/>
  </change>
  <!-- a fence device whose BMC is unreachable must not be restarted or moved, which would delay the fencing of other hosts (docs/reference/cluster.md, "Unreachable BMCs") -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='ipmi-rack']" position="2">
    <meta_attributes id="ipmi-rack-meta_attributes">
      <nvpair id="ipmi-rack-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- the hook needs the Nova host name of every compute host -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='evac']/instance_attributes[@id='evac-instance_attributes']/nvpair[@id='evac-instance_attributes-pcmk_host_map']">
    <change-list>
      <change-attr name="value" operation="set" value="compute-1:c1.example.org;compute-2:c2.example.org;compute-3:compute-3;rack-1:rack-1;rack-2:rack-2" was="compute-1:c1.example.org;compute-2:c2.example.org"/>
    </change-list>
    <change-result>
      <nvpair name="pcmk_host_map" value="compute-1:c1.example.org;compute-2:c2.example.org;compute-3:compute-3;rack-1:rack-1;rack-2:rack-2" id="evac-instance_attributes-pcmk_host_map"/>
    </change-result>
  </change>
  <!-- record hosts that fail together concurrently; by default Pacemaker runs the hook for one host at a time -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='evac']/instance_attributes[@id='evac-instance_attributes']" position="2">
    <nvpair id="evac-instance_attributes-pcmk_action_limit" name="pcmk_action_limit" value="-1"/>
  </change>
  <!-- Pacemaker fences a host that is off only if it still remembers a failed connection from each controller; until it expires, Pacemaker also remembers which hosts became unreachable together -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='compute-1']/meta_attributes[@id='compute-1-meta_attributes']/nvpair[@id='compute-1-meta_attributes-failure-timeout']">
    <change-list>
      <change-attr name="value" operation="set" value="300s" was="60s"/>
    </change-list>
    <change-result>
      <nvpair name="failure-timeout" value="300s" id="compute-1-meta_attributes-failure-timeout"/>
    </change-result>
  </change>
  <!-- otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-1']/meta_attributes[@id='compute-1-meta_attributes']" position="1">
    <nvpair id="compute-1-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
  </change>
  <!-- detecting a failed host takes up to the monitor's interval plus its timeout -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-2']" position="1">
    <operations>
      <op id="compute-2-monitor-3s" name="monitor" interval="3s" timeout="10s"/>
    </operations>
  </change>
  <!-- reconnect to a host that takes longer to boot than Pacemaker keeps trying; until it expires, Pacemaker also remembers which hosts became unreachable together -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-2']" position="2">
    <meta_attributes id="compute-2-meta_attributes">
      <nvpair id="compute-2-meta_attributes-failure-timeout" name="failure-timeout" value="300s"/>
      <nvpair id="compute-2-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <!-- Pacemaker fences a host that is off only if it still remembers a failed connection from each controller; until it expires, Pacemaker also remembers which hosts became unreachable together -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='compute-3']/meta_attributes[@id='compute-3-meta_attributes']/nvpair[@id='compute-3-meta_attributes-failure-timeout']">
    <change-list>
      <change-attr name="value" operation="set" value="300s" was="60s"/>
    </change-list>
    <change-result>
      <nvpair name="failure-timeout" value="300s" id="compute-3-meta_attributes-failure-timeout"/>
    </change-result>
  </change>
  <!-- otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='compute-3']/meta_attributes[@id='compute-3-meta_attributes']" position="1">
    <nvpair id="compute-3-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
  </change>
  <!-- Pacemaker fences a host that is off only if it still remembers a failed connection from each controller; until it expires, Pacemaker also remembers which hosts became unreachable together -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='rack-1']/meta_attributes[@id='rack-1-meta_attributes']/nvpair[@id='rack-1-meta_attributes-failure-timeout']">
    <change-list>
      <change-attr name="value" operation="set" value="300s" was="60s"/>
    </change-list>
    <change-result>
      <nvpair name="failure-timeout" value="300s" id="rack-1-meta_attributes-failure-timeout"/>
    </change-result>
  </change>
  <!-- otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='rack-1']/meta_attributes[@id='rack-1-meta_attributes']" position="1">
    <nvpair id="rack-1-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
  </change>
  <!-- Pacemaker fences a host that is off only if it still remembers a failed connection from each controller; until it expires, Pacemaker also remembers which hosts became unreachable together -->
  <change operation="modify" path="/cib/configuration/resources/primitive[@id='rack-2']/meta_attributes[@id='rack-2-meta_attributes']/nvpair[@id='rack-2-meta_attributes-failure-timeout']">
    <change-list>
      <change-attr name="value" operation="set" value="300s" was="60s"/>
    </change-list>
    <change-result>
      <nvpair name="failure-timeout" value="300s" id="rack-2-meta_attributes-failure-timeout"/>
    </change-result>
  </change>
  <!-- otherwise a host's shutdown moves other connections, and Pacemaker 3 then fences that host -->
  <change operation="create" path="/cib/configuration/resources/primitive[@id='rack-2']/meta_attributes[@id='rack-2-meta_attributes']" position="1">
    <nvpair id="rack-2-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
  </change>
  <!-- the grace period device probes all unreachable hosts concurrently, and must not be retried -->
  <change operation="create" path="/cib/configuration/resources" position="11">
    <primitive id="fence-patience" class="stonith" type="fence_nova_patience">
      <instance_attributes id="fence-patience-instance_attributes">
        <nvpair id="fence-patience-instance_attributes-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_host_list" name="pcmk_host_list" value="compute-1 compute-2 compute-3 rack-1 rack-2"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_action_limit" name="pcmk_action_limit" value="-1"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_off_retries" name="pcmk_off_retries" value="1"/>
        <nvpair id="fence-patience-instance_attributes-pcmk_off_timeout" name="pcmk_off_timeout" value="120s"/>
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
  <change operation="create" path="/cib/configuration/resources" position="12">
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
  <!-- with symmetric-cluster=false, a resource or fence device runs only where a constraint allows it -->
  <change operation="create" path="/cib/configuration/constraints" position="0">
    <rsc_location id="evac-opt-in" rsc="evac">
      <rule id="evac-opt-in-rule" score="0">
        <expression id="evac-opt-in-rule-expression" attribute="#kind" operation="eq" value="cluster"/>
      </rule>
    </rsc_location>
  </change>
  <!-- with symmetric-cluster=false, a resource or fence device runs only where a constraint allows it -->
  <change operation="create" path="/cib/configuration/constraints" position="1">
    <rsc_location id="fence-patience-opt-in" rsc="fence-patience">
      <rule id="fence-patience-opt-in-rule" score="0">
        <expression id="fence-patience-opt-in-rule-expression" attribute="#kind" operation="eq" value="cluster"/>
      </rule>
    </rsc_location>
  </change>
  <!-- run the supervisors on controllers only -->
  <change operation="create" path="/cib/configuration/constraints" position="2">
    <rsc_location id="nova-evacuate-on-controllers" rsc="nova-evacuate-clone" resource-discovery="never">
      <rule id="nova-evacuate-on-controllers-rule" score="-INFINITY">
        <expression id="nova-evacuate-on-controllers-rule-expression" attribute="#kind" operation="ne" value="cluster"/>
      </rule>
    </rsc_location>
  </change>
  <!-- with symmetric-cluster=false, a resource or fence device runs only where a constraint allows it -->
  <change operation="create" path="/cib/configuration/constraints" position="3">
    <rsc_location id="nova-evacuate-opt-in" rsc="nova-evacuate-clone">
      <rule id="nova-evacuate-opt-in-rule" score="0">
        <expression id="nova-evacuate-opt-in-rule-expression" attribute="#kind" operation="eq" value="cluster"/>
      </rule>
    </rsc_location>
  </change>
  <!-- hosts that become unreachable together get a grace period before fencing, so a switch reboot does not get them powered off -->
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fencing-1']">
    <change-list>
      <change-attr name="devices" operation="set" value="fence-patience" was="pdu-a,pdu-b"/>
    </change-list>
    <change-result>
      <fencing-level target="compute-1" index="1" devices="fence-patience" id="fencing-1"/>
    </change-result>
  </change>
  <!-- hosts that become unreachable together get a grace period before fencing, so a switch reboot does not get them powered off -->
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fencing-2']">
    <change-list>
      <change-attr name="devices" operation="set" value="fence-patience" was="ipmi-compute-2"/>
    </change-list>
    <change-result>
      <fencing-level target="compute-2" index="1" devices="fence-patience" id="fencing-2"/>
    </change-result>
  </change>
  <!-- Pacemaker calls a level's devices in order, so the hook runs only after the power is off -->
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fencing-3']">
    <change-list>
      <change-attr name="devices" operation="set" value="ipmi-compute-2,evac" was="pdu-a"/>
    </change-list>
    <change-result>
      <fencing-level target="compute-2" index="2" devices="ipmi-compute-2,evac" id="fencing-3"/>
    </change-result>
  </change>
  <!-- hosts that become unreachable together get a grace period before fencing, so a switch reboot does not get them powered off -->
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fencing-4']">
    <change-list>
      <change-attr name="devices" operation="set" value="fence-patience" was="evac,ipmi-compute-3"/>
    </change-list>
    <change-result>
      <fencing-level target="compute-3" index="1" devices="fence-patience" id="fencing-4"/>
    </change-result>
  </change>
  <!-- Pacemaker calls a level's devices in order, so the hook runs only after the power is off -->
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fencing-5']">
    <change-list>
      <change-attr name="devices" operation="set" value="ipmi-compute-3,evac" was="evac"/>
    </change-list>
    <change-result>
      <fencing-level target="compute-3" index="2" devices="ipmi-compute-3,evac" id="fencing-5"/>
    </change-result>
  </change>
  <!-- hosts that become unreachable together get a grace period before fencing, so a switch reboot does not get them powered off -->
  <change operation="modify" path="/cib/configuration/fencing-topology/fencing-level[@id='fencing-6']">
    <change-list>
      <change-attr name="devices" operation="set" value="fence-patience" was="ipmi-rack"/>
    </change-list>
    <change-result>
      <fencing-level index="1" devices="fence-patience" target-pattern="rack-.*" id="fencing-6"/>
    </change-result>
  </change>
  <!-- Pacemaker calls a level's devices in order, so the hook runs only after the power is off -->
  <change operation="create" path="/cib/configuration/fencing-topology" position="8">
    <fencing-level id="fl-compute-1-2" target="compute-1" index="2" devices="pdu-a,pdu-b,evac"/>
  </change>
  <!-- Pacemaker calls a level's devices in order, so the hook runs only after the power is off -->
  <change operation="create" path="/cib/configuration/fencing-topology" position="9">
    <fencing-level id="fl-compute-2-3" target="compute-2" index="3" devices="pdu-a,evac"/>
  </change>
  <!-- Pacemaker calls a level's devices in order, so the hook runs only after the power is off -->
  <change operation="create" path="/cib/configuration/fencing-topology" position="10">
    <fencing-level id="fl-rack-1-2" target-pattern="rack-.*" index="2" devices="ipmi-rack,evac"/>
  </change>
  <!-- notify the supervisors immediately of lost nodes and fencing; without this alert they poll every second -->
  <change operation="create" path="/cib/configuration" position="5">
    <alerts>
      <alert id="nova-evac-alert" path="/usr/sbin/nova-evac"/>
    </alerts>
  </change>
</diff>
