<pacemaker-result api-version="2.42" request="crm_mon --one-shot --output-as=xml --inactive">
  <summary>
    <stack type="corosync" pacemakerd-state="running"/>
    <current_dc present="true" version="3.0.3-3.0.3" name="ctl1" id="1" with_quorum="true" mixed_version="false"/>
    <last_update time="Fri Dec 18 16:37:25 2026" origin="ctl1"/>
    <last_change time="Fri Dec 18 16:37:19 2026" user="root" client="cibadmin" origin="ctl1"/>
    <nodes_configured number="5"/>
    <resources_configured number="8" disabled="0" blocked="0"/>
    <cluster_options fencing-enabled="true" fencing-timeout-ms="60000" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="false" stop-all-resources="false" priority-fencing-delay-ms="0" stonith-enabled="true" stonith-timeout-ms="60000"/>
  </summary>
  <nodes>
    <node name="compute-1" id="compute-1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
    <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
    <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.20.5" shutdown="false" expected_up="true" is_dc="true" resources_running="2" type="member"/>
    <node name="ctl2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.20.5" shutdown="false" expected_up="true" is_dc="false" resources_running="2" type="member"/>
    <node name="ctl3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.20.5" shutdown="false" expected_up="true" is_dc="false" resources_running="2" type="member"/>
  </nodes>
  <resources>
    <resource id="bmc" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl3" id="3" cached="true"/>
    </resource>
    <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl1" id="1" cached="true"/>
    </resource>
    <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
      <node name="ctl2" id="2" cached="true"/>
    </resource>
    <clone id="nova-evacuate-clone" multi_state="false" unique="false" maintenance="false" managed="true" disabled="false" failed="false" failure_ignored="false">
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" removed="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
    </clone>
  </resources>
  <node_history>
    <node name="ctl2">
      <resource_history id="compute-2" orphan="false" removed="false" migration-threshold="1000000">
        <operation_history call="3" task="start" rc="0" rc_text="OK" last-rc-change="Fri Dec 18 16:37:20 2026" exec-time="0ms" queue-time="0ms"/>
        <operation_history call="4" task="monitor" rc="0" rc_text="OK" interval="3000ms" last-rc-change="Fri Dec 18 16:37:21 2026" exec-time="0ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" removed="false" migration-threshold="1000000">
        <operation_history call="13" task="start" rc="0" rc_text="OK" last-rc-change="Fri Dec 18 16:37:21 2026" exec-time="323ms" queue-time="0ms"/>
        <operation_history call="14" task="monitor" rc="0" rc_text="OK" interval="10000ms" last-rc-change="Fri Dec 18 16:37:22 2026" exec-time="169ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="ctl3">
      <resource_history id="bmc" orphan="false" removed="false" migration-threshold="1000000">
        <operation_history call="8" task="start" rc="0" rc_text="OK" last-rc-change="Fri Dec 18 16:37:20 2026" exec-time="60ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" removed="false" migration-threshold="1000000">
        <operation_history call="14" task="start" rc="0" rc_text="OK" last-rc-change="Fri Dec 18 16:37:21 2026" exec-time="269ms" queue-time="0ms"/>
        <operation_history call="15" task="monitor" rc="0" rc_text="OK" interval="10000ms" last-rc-change="Fri Dec 18 16:37:22 2026" exec-time="165ms" queue-time="0ms"/>
      </resource_history>
    </node>
    <node name="ctl1">
      <resource_history id="compute-1" orphan="false" removed="false" migration-threshold="1000000">
        <operation_history call="3" task="start" rc="0" rc_text="OK" last-rc-change="Fri Dec 18 16:37:20 2026" exec-time="0ms" queue-time="0ms"/>
        <operation_history call="4" task="monitor" rc="0" rc_text="OK" interval="3000ms" last-rc-change="Fri Dec 18 16:37:21 2026" exec-time="0ms" queue-time="0ms"/>
      </resource_history>
      <resource_history id="nova-evacuate" orphan="false" removed="false" migration-threshold="1000000">
        <operation_history call="13" task="start" rc="0" rc_text="OK" last-rc-change="Fri Dec 18 16:37:21 2026" exec-time="359ms" queue-time="0ms"/>
        <operation_history call="14" task="monitor" rc="0" rc_text="OK" interval="10000ms" last-rc-change="Fri Dec 18 16:37:22 2026" exec-time="111ms" queue-time="0ms"/>
      </resource_history>
    </node>
  </node_history>
  <bans>
    <ban id="nova-evacuate-on-controllers-rule" resource="nova-evacuate-clone" node="compute-2" weight="-1000000" promoted-only="false" master_only="false"/>
    <ban id="nova-evacuate-on-controllers-rule" resource="nova-evacuate-clone" node="compute-1" weight="-1000000" promoted-only="false" master_only="false"/>
  </bans>
  <status code="0" message="OK"/>
</pacemaker-result>
