<pacemaker-result api-version="2.25" request="crm_mon --one-shot --output-as=xml --inactive">
  <pacemakerd sys_from="pacemakerd" state="running" last_updated="2026-11-25 11:58:13Z"/>
  <summary>
    <stack type="corosync"/>
    <current_dc present="true" version="2.1.5-a3f44794f94" name="ctl2" id="2" with_quorum="true" mixed_version="false"/>
    <last_update time="Wed Nov 25 11:58:13 2026"/>
    <last_change time="Wed Nov 25 11:58:10 2026" user="root" client="cibadmin" origin="ctl1"/>
    <nodes_configured number="5"/>
    <resources_configured number="8" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="false" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="0"/>
  </summary>
  <nodes>
    <node name="compute-1" id="compute-1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
    <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
    <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="2" type="member"/>
    <node name="ctl2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="2" type="member"/>
    <node name="ctl3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="2" type="member"/>
  </nodes>
  <resources>
    <resource id="bmc" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl3" id="3" cached="true"/>
    </resource>
    <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl1" id="1" cached="true"/>
    </resource>
    <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl2" id="2" cached="true"/>
    </resource>
    <clone id="nova-evacuate-clone" multi_state="false" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
    </clone>
  </resources>
  <node_history>
    <node name="ctl3">
      <resource_history id="bmc" orphan="false" migration-threshold="1000000">
        <operation_history call="12" task="start" rc="0" rc_text="ok" last-rc-change="Wed Nov 25 11:58:12 2026" exec-time="20ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" migration-threshold="1000000">
        <operation_history call="14" task="start" rc="0" rc_text="ok" last-rc-change="Wed Nov 25 11:58:13 2026" exec-time="37ms" queue-time="0ms"/>
        <operation_history call="15" task="monitor" rc="0" rc_text="ok" interval="10000ms" last-rc-change="Wed Nov 25 11:58:13 2026" exec-time="13ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="ctl1">
      <resource_history id="compute-1" orphan="false" migration-threshold="1000000">
        <operation_history call="3" task="start" rc="0" rc_text="ok" last-rc-change="Wed Nov 25 11:58:11 2026" exec-time="0ms" queue-time="0ms"/>
        <operation_history call="4" task="monitor" rc="0" rc_text="ok" interval="3000ms" last-rc-change="Wed Nov 25 11:58:12 2026" exec-time="0ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" migration-threshold="1000000">
        <operation_history call="13" task="start" rc="0" rc_text="ok" last-rc-change="Wed Nov 25 11:58:13 2026" exec-time="64ms" queue-time="0ms"/>
        <operation_history call="14" task="monitor" rc="0" rc_text="ok" interval="10000ms" last-rc-change="Wed Nov 25 11:58:13 2026" exec-time="7ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="ctl2">
      <resource_history id="compute-2" orphan="false" migration-threshold="1000000">
        <operation_history call="3" task="start" rc="0" rc_text="ok" last-rc-change="Wed Nov 25 11:58:12 2026" exec-time="0ms" queue-time="0ms"/>
        <operation_history call="4" task="monitor" rc="0" rc_text="ok" interval="3000ms" last-rc-change="Wed Nov 25 11:58:12 2026" exec-time="0ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" migration-threshold="1000000">
        <operation_history call="13" task="start" rc="0" rc_text="ok" last-rc-change="Wed Nov 25 11:58:13 2026" exec-time="37ms" queue-time="0ms"/>
        <operation_history call="14" task="monitor" rc="0" rc_text="ok" interval="10000ms" last-rc-change="Wed Nov 25 11:58:13 2026" exec-time="12ms" queue-time="0ms"/>
      </resource_history>
    </node>
  </node_history>
  <bans>
    <ban id="nova-evacuate-on-controllers-rule" resource="nova-evacuate-clone" node="compute-2" weight="-1000000" promoted-only="false" master_only="false"/>
    <ban id="nova-evacuate-on-controllers-rule" resource="nova-evacuate-clone" node="compute-1" weight="-1000000" promoted-only="false" master_only="false"/>
  </bans>
  <status code="0" message="OK"/>
</pacemaker-result>
