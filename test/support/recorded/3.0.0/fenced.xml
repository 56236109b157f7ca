<pacemaker-result api-version="2.38" request="crm_mon --one-shot --output-as=xml --inactive">
  <summary>
    <stack type="corosync" pacemakerd-state="running"/>
    <current_dc present="true" version="3.0.0-3.0.0" name="ctl1" id="1" with_quorum="true" mixed_version="false"/>
    <last_update time="Wed Nov 25 12:02:21 2026" origin="ctl1"/>
    <last_change time="Wed Nov 25 12:02:00 2026" user="root" client="root" origin="ctl1"/>
    <nodes_configured number="5"/>
    <resources_configured number="8" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="false" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="0"/>
  </summary>
  <nodes>
    <node name="compute-1" id="compute-1" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
    <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
    <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.20.0" shutdown="false" expected_up="true" is_dc="true" resources_running="3" type="member"/>
    <node name="ctl2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.20.0" shutdown="false" expected_up="true" is_dc="false" resources_running="2" type="member"/>
    <node name="ctl3" id="3" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="member"/>
  </nodes>
  <resources>
    <resource id="bmc" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl1" id="1" cached="true"/>
    </resource>
    <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Starting" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="true" failure_ignored="false" nodes_running_on="1">
      <node name="ctl1" id="1" cached="true"/>
    </resource>
    <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl2" id="2" cached="true"/>
    </resource>
    <clone id="nova-evacuate-clone" multi_state="false" unique="false" maintenance="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
    </clone>
  </resources>
  <node_history>
    <node name="ctl2">
      <resource_history id="compute-2" orphan="false" migration-threshold="1000000">
        <operation_history call="6" task="start" rc="0" rc_text="OK" last-rc-change="Wed Nov 25 12:02:08 2026" exec-time="0ms" queue-time="0ms"/>
        <operation_history call="7" task="monitor" rc="0" rc_text="OK" interval="3000ms" last-rc-change="Wed Nov 25 12:02:10 2026" exec-time="0ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" migration-threshold="1000000">
        <operation_history call="13" task="start" rc="0" rc_text="OK" last-rc-change="Wed Nov 25 12:01:59 2026" exec-time="69ms" queue-time="0ms"/>
        <operation_history call="14" task="monitor" rc="0" rc_text="OK" interval="10000ms" last-rc-change="Wed Nov 25 12:01:59 2026" exec-time="7ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="ctl1">
      <resource_history id="bmc" orphan="false" migration-threshold="1000000">
        <operation_history call="17" task="start" rc="0" rc_text="OK" last-rc-change="Wed Nov 25 12:02:20 2026" exec-time="11ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="compute-1" orphan="false" migration-threshold="1000000" fail-count="1" last-failure="Wed Nov 25 12:02:14 2026">
        <operation_history call="7" task="monitor" rc="0" rc_text="OK" interval="3000ms" last-rc-change="Wed Nov 25 12:02:08 2026" exec-time="0ms" queue-time="0ms"/>
        <operation_history call="7" task="monitor" rc="1" rc_text="Error occurred" interval="3000ms" last-rc-change="Wed Nov 25 12:02:13 2026" exec-time="0ms" queue-time="0ms"/>
        <operation_history call="-1" task="start" rc="193" rc_text="No exit status available" last-rc-change="Wed Nov 25 12:02:20 2026" exec-time="0ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" migration-threshold="1000000">
        <operation_history call="13" task="start" rc="0" rc_text="OK" last-rc-change="Wed Nov 25 12:01:59 2026" exec-time="59ms" queue-time="0ms"/>
        <operation_history call="14" task="monitor" rc="0" rc_text="OK" interval="10000ms" last-rc-change="Wed Nov 25 12:01:59 2026" exec-time="5ms" queue-time="0ms"/>
      </resource_history>
    </node>
  </node_history>
  <failures>
    <failure op_key="compute-1_monitor_3000" node="ctl1" exitstatus="Error occurred" exitreason="Lost connection to remote executor" exitcode="1" call="7" status="Error" last-rc-change="2026-11-25 12:02:13Z" queued="0" exec="0" interval="3000" task="monitor"/>
  </failures>
  <fence_history>
    <fence_event action="off" target="ctl3" client="pacemaker-controld.78" origin="ctl1" status="success" delegate="ctl2" completed="2026-11-25 12:02:21.017672Z"/>
    <fence_event action="off" target="nobody" client="stonith_admin.1745" origin="ctl1" status="failed" completed="2026-11-25 12:02:14.177672Z"/>
    <fence_event action="on" target="compute-1" client="stonith_admin.1743" origin="ctl1" status="success" delegate="ctl3" completed="2026-11-25 12:02:14.145672Z"/>
    <fence_event action="off" target="compute-1" client="stonith_admin.1742" origin="ctl1" status="success" delegate="ctl3" completed="2026-11-25 12:02:13.973672Z"/>
    <fence_event action="off" target="ctl3" client="pacemaker-controld.78" origin="ctl1" status="success" delegate="ctl2" completed="2026-11-25 12:02:09.137672Z"/>
  </fence_history>
  <bans>
    <ban id="nova-evacuate-on-controllers-rule" resource="nova-evacuate-clone" node="compute-2" weight="-1000000" promoted-only="false" master_only="false"/>
    <ban id="nova-evacuate-on-controllers-rule" resource="nova-evacuate-clone" node="compute-1" weight="-1000000" promoted-only="false" master_only="false"/>
  </bans>
  <status code="0" message="OK"/>
</pacemaker-result>
