<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="2" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair name="stonith-enabled" value="true" id="cib-bootstrap-options-stonith-enabled"/>
        <nvpair name="stonith-action" value="off" id="cib-bootstrap-options-stonith-action"/>
        <nvpair name="concurrent-fencing" value="true" id="cib-bootstrap-options-concurrent-fencing"/>
        <nvpair name="load-threshold" value="0%" id="cib-bootstrap-options-load-threshold"/>
        <nvpair name="symmetric-cluster" value="false" id="cib-bootstrap-options-symmetric-cluster"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="ctl1"/>
      <node id="2" uname="ctl2"/>
      <node id="3" uname="ctl3"/>
    </nodes>
    <resources>
      <primitive id="pdu-a" class="stonith" type="fence_apc">
        <instance_attributes id="pdu-a-instance_attributes">
          <nvpair name="ip" value="a" id="pdu-a-instance_attributes-ip"/>
          <nvpair name="pcmk_host_list" value="ctl1 ctl2 compute-1" id="pdu-a-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="pdu-a-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="pdu-b" class="stonith" type="fence_apc">
        <instance_attributes id="pdu-b-instance_attributes">
          <nvpair name="ip" value="b" id="pdu-b-instance_attributes-ip"/>
          <nvpair name="pcmk_host_list" value="ctl1 ctl2 compute-1" id="pdu-b-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="pdu-b-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-2" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-2-instance_attributes">
          <nvpair name="ip" value="c" id="ipmi-compute-2-instance_attributes-ip"/>
          <nvpair name="pcmk_host_list" value="compute-2" id="ipmi-compute-2-instance_attributes-pcmk_host_list"/>
          <nvpair name="pcmk_off_action" value="reboot" id="ipmi-compute-2-instance_attributes-pcmk_off_action"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-compute-2-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-3" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-3-instance_attributes">
          <nvpair name="ip" value="d" id="ipmi-compute-3-instance_attributes-ip"/>
          <nvpair name="pcmk_host_list" value="compute-3" id="ipmi-compute-3-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-compute-3-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-rack" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-rack-instance_attributes">
          <nvpair name="port_as_ip" value="1" id="ipmi-rack-instance_attributes-port_as_ip"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-rack-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="evac" class="stonith" type="fence_nova_evac">
        <instance_attributes id="evac-instance_attributes">
          <nvpair name="cloud" value="prod" id="evac-instance_attributes-cloud"/>
          <nvpair name="pcmk_host_map" value="compute-1:c1.example.org;compute-2:c2.example.org" id="evac-instance_attributes-pcmk_host_map"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="evac-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-1-instance_attributes">
          <nvpair name="server" value="192.0.2.101" id="compute-1-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="5s" timeout="10s" id="compute-1-monitor-5s"/>
        </operations>
        <meta_attributes id="compute-1-meta_attributes">
          <nvpair name="failure-timeout" value="60s" id="compute-1-meta_attributes-failure-timeout"/>
        </meta_attributes>
      </primitive>
      <primitive id="compute-2" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-2-instance_attributes">
          <nvpair name="server" value="192.0.2.102" id="compute-2-instance_attributes-server"/>
        </instance_attributes>
      </primitive>
      <primitive id="compute-3" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-3-instance_attributes">
          <nvpair name="server" value="192.0.2.103" id="compute-3-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="compute-3-monitor-3s"/>
        </operations>
        <meta_attributes id="compute-3-meta_attributes">
          <nvpair name="failure-timeout" value="60s" id="compute-3-meta_attributes-failure-timeout"/>
        </meta_attributes>
      </primitive>
      <primitive id="rack-1" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="rack-1-instance_attributes">
          <nvpair name="server" value="192.0.2.104" id="rack-1-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="rack-1-monitor-3s"/>
        </operations>
        <meta_attributes id="rack-1-meta_attributes">
          <nvpair name="failure-timeout" value="60s" id="rack-1-meta_attributes-failure-timeout"/>
        </meta_attributes>
      </primitive>
      <primitive id="rack-2" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="rack-2-instance_attributes">
          <nvpair name="server" value="192.0.2.105" id="rack-2-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="rack-2-monitor-3s"/>
        </operations>
        <meta_attributes id="rack-2-meta_attributes">
          <nvpair name="failure-timeout" value="60s" id="rack-2-meta_attributes-failure-timeout"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
    <fencing-topology>
      <fencing-level target="ctl1" index="1" devices="pdu-a,pdu-b" id="fencing"/>
      <fencing-level target="ctl2" index="1" devices="pdu-a,pdu-b" id="fencing-0"/>
      <fencing-level target="compute-1" index="1" devices="pdu-a,pdu-b" id="fencing-1"/>
      <fencing-level target="compute-2" index="1" devices="ipmi-compute-2" id="fencing-2"/>
      <fencing-level target="compute-2" index="2" devices="pdu-a" id="fencing-3"/>
      <fencing-level target="compute-3" index="1" devices="evac,ipmi-compute-3" id="fencing-4"/>
      <fencing-level target="compute-3" index="2" devices="evac" id="fencing-5"/>
      <fencing-level index="1" devices="ipmi-rack" target-pattern="rack-.*" id="fencing-6"/>
    </fencing-topology>
  </configuration>
  <status/>
</cib>
