<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="2" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair name="stonith-enabled" value="true" id="cib-bootstrap-options-stonith-enabled"/>
        <nvpair name="symmetric-cluster" value="false" id="cib-bootstrap-options-symmetric-cluster"/>
        <nvpair name="have-watchdog" value="false" id="cib-bootstrap-options-have-watchdog"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="ctl1"/>
      <node id="2" uname="ctl2"/>
    </nodes>
    <resources>
      <primitive id="ipmi-ctl1" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-ctl1-instance_attributes">
          <nvpair name="pcmk_host_list" value="ctl1" id="ipmi-ctl1-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="192.0.2.11" id="ipmi-ctl1-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-ctl1-instance_attributes-username"/>
          <nvpair name="password" value="hunter2" id="ipmi-ctl1-instance_attributes-password"/>
          <nvpair name="lanplus" value="1" id="ipmi-ctl1-instance_attributes-lanplus"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-ctl1-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-ctl2" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-ctl2-instance_attributes">
          <nvpair name="pcmk_host_list" value="ctl2" id="ipmi-ctl2-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="192.0.2.12" id="ipmi-ctl2-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-ctl2-instance_attributes-username"/>
          <nvpair name="password" value="hunter2" id="ipmi-ctl2-instance_attributes-password"/>
          <nvpair name="lanplus" value="1" id="ipmi-ctl2-instance_attributes-lanplus"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-ctl2-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-1" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-1-instance_attributes">
          <nvpair name="pcmk_host_list" value="compute-1" id="ipmi-compute-1-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="192.0.2.21" id="ipmi-compute-1-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-compute-1-instance_attributes-username"/>
          <nvpair name="password" value="hunter2" id="ipmi-compute-1-instance_attributes-password"/>
          <nvpair name="lanplus" value="1" id="ipmi-compute-1-instance_attributes-lanplus"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-compute-1-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-2" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-2-instance_attributes">
          <nvpair name="pcmk_host_list" value="compute-2" id="ipmi-compute-2-instance_attributes-pcmk_host_list"/>
          <nvpair name="ip" value="192.0.2.22" id="ipmi-compute-2-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-compute-2-instance_attributes-username"/>
          <nvpair name="password" value="hunter2" id="ipmi-compute-2-instance_attributes-password"/>
          <nvpair name="lanplus" value="1" id="ipmi-compute-2-instance_attributes-lanplus"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-compute-2-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="kdump" class="stonith" type="fence_kdump">
        <instance_attributes id="kdump-instance_attributes">
          <nvpair name="pcmk_host_list" value="compute-1" id="kdump-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="kdump-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-1-instance_attributes">
          <nvpair name="server" value="192.0.2.101" id="compute-1-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="20s" timeout="30s" id="compute-1-monitor-20s"/>
        </operations>
      </primitive>
      <primitive id="compute-2" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-2-instance_attributes">
          <nvpair name="server" value="192.0.2.102" id="compute-2-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="20s" timeout="30s" id="compute-2-monitor-20s"/>
        </operations>
      </primitive>
      <primitive id="vm" class="ocf" provider="pacemaker" type="Dummy">
        <operations>
          <op name="monitor" interval="10s" id="vm-monitor-10s"/>
        </operations>
        <meta_attributes id="vm-meta_attributes">
          <nvpair name="remote-node" value="guest-1" id="vm-meta_attributes-remote-node"/>
          <nvpair name="remote-addr" value="192.0.2.103" id="vm-meta_attributes-remote-addr"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="run-ipmi-ctl1" rsc="ipmi-ctl1">
        <rule score="0" id="run-ipmi-ctl1-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-ipmi-ctl1-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="run-ipmi-ctl2" rsc="ipmi-ctl2">
        <rule score="0" id="run-ipmi-ctl2-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-ipmi-ctl2-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="run-ipmi-compute-1" rsc="ipmi-compute-1">
        <rule score="0" id="run-ipmi-compute-1-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-ipmi-compute-1-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="run-ipmi-compute-2" rsc="ipmi-compute-2">
        <rule score="0" id="run-ipmi-compute-2-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-ipmi-compute-2-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="run-kdump" rsc="kdump">
        <rule score="0" id="run-kdump-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-kdump-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="run-compute-1" rsc="compute-1">
        <rule score="0" id="run-compute-1-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-compute-1-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="run-compute-2" rsc="compute-2">
        <rule score="0" id="run-compute-2-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-compute-2-rule-expression"/>
        </rule>
      </rsc_location>
      <rsc_location id="run-vm" rsc="vm">
        <rule score="0" id="run-vm-rule">
          <expression operation="eq" attribute="#kind" value="cluster" id="run-vm-rule-expression"/>
        </rule>
      </rsc_location>
    </constraints>
    <fencing-topology>
      <fencing-level target="ctl1" index="1" devices="ipmi-ctl1" id="fencing"/>
      <fencing-level target="ctl2" index="1" devices="ipmi-ctl2" id="fencing-0"/>
      <fencing-level target="compute-1" index="1" devices="kdump" id="fencing-1"/>
      <fencing-level target="compute-1" index="2" devices="ipmi-compute-1" id="fencing-2"/>
      <fencing-level index="1" devices="ipmi-compute-2" target-pattern="^compute-2$" id="fencing-3"/>
    </fencing-topology>
    <rsc_defaults>
      <meta_attributes id="rsc-options">
        <nvpair name="resource-stickiness" value="1" id="rsc-options-resource-stickiness"/>
        <nvpair name="migration-threshold" value="1" id="rsc-options-migration-threshold"/>
      </meta_attributes>
    </rsc_defaults>
    <op_defaults>
      <meta_attributes id="op-options">
        <nvpair name="timeout" value="600" id="op-options-timeout"/>
        <nvpair name="record-pending" value="true" id="op-options-record-pending"/>
      </meta_attributes>
    </op_defaults>
  </configuration>
  <status/>
</cib>
