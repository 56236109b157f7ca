<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="2" num_updates="0" admin_epoch="0" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="action" name="stonith-action" value="reboot"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="ctl1"/>
      <node id="2" uname="ctl2"/>
      <node id="3" uname="ctl3"/>
    </nodes>
    <resources>
      <primitive id="bmc" class="stonith" type="fence_dummy">
        <instance_attributes id="bmc-a">
          <nvpair id="bmc-hosts" name="pcmk_host_list" value="ctl1 ctl2 ctl3 compute-2"/>
        </instance_attributes>
      </primitive>
      <primitive id="compute-2" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-2-a">
          <nvpair id="compute-2-server" name="server" value="127.0.0.1"/>
          <nvpair id="compute-2-port" name="port" value="1"/>
        </instance_attributes>
      </primitive>
    </resources>
    <constraints/>
  </configuration>
  <status>
    <node_state id="1" uname="ctl1" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="2" uname="ctl2" in_ccm="true" crmd="online" join="member" expected="member"/>
    <node_state id="3" uname="ctl3" in_ccm="true" crmd="online" join="member" expected="member"/>
  </status>
</cib>
