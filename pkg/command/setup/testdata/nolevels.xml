<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="2" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config/>
    <nodes>
      <node id="1" uname="ctl1"/>
      <node id="2" uname="ctl2"/>
      <node id="3" uname="ctl3"/>
    </nodes>
    <resources>
      <primitive id="bmc" class="stonith" type="fence_ipmilan">
        <instance_attributes id="bmc-instance_attributes">
          <nvpair name="port_as_ip" value="1" id="bmc-instance_attributes-port_as_ip"/>
          <nvpair name="pcmk_host_list" value="ctl1 ctl2 ctl3 compute-1 compute-2" id="bmc-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="bmc-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="other" class="stonith" type="fence_ipmilan">
        <instance_attributes id="other-instance_attributes">
          <nvpair name="ip" value="a" id="other-instance_attributes-ip"/>
          <nvpair name="pcmk_host_list" value="compute-2" id="other-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="other-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="asked" class="stonith" type="fence_vmware_soap">
        <instance_attributes id="asked-instance_attributes">
          <nvpair name="ip" value="a" id="asked-instance_attributes-ip"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="asked-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-1-instance_attributes">
          <nvpair name="server" value="192.0.2.101" id="compute-1-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="compute-1-monitor-3s"/>
        </operations>
        <meta_attributes id="compute-1-meta_attributes">
          <nvpair name="failure-timeout" value="120s" id="compute-1-meta_attributes-failure-timeout"/>
        </meta_attributes>
      </primitive>
      <primitive id="compute-2" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-2-instance_attributes">
          <nvpair name="server" value="192.0.2.102" id="compute-2-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="compute-2-monitor-3s"/>
        </operations>
        <meta_attributes id="compute-2-meta_attributes">
          <nvpair name="failure-timeout" value="120s" id="compute-2-meta_attributes-failure-timeout"/>
        </meta_attributes>
      </primitive>
      <primitive id="compute-3" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-3-instance_attributes">
          <nvpair name="server" value="192.0.2.103" id="compute-3-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="compute-3-monitor-3s"/>
        </operations>
        <meta_attributes id="compute-3-meta_attributes">
          <nvpair name="failure-timeout" value="120s" id="compute-3-meta_attributes-failure-timeout"/>
        </meta_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
