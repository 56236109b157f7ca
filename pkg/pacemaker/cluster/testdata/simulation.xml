<pacemaker-result api-version="2.25" request="crm_simulate --simulate --xml-file s1.xml --node-fail ctl2 --output-as=xml">
  <cluster_status>
    <nodes>
      <node name="compute-1" id="compute-1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="true" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="true" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="&lt;3.15.1" shutdown="false" expected_up="true" is_dc="true" resources_running="4" type="member"/>
      <node name="ctl2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="&lt;3.15.1" shutdown="false" expected_up="true" is_dc="false" resources_running="4" type="member"/>
      <node name="ctl3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="&lt;3.15.1" shutdown="false" expected_up="true" is_dc="false" resources_running="3" type="member"/>
    </nodes>
    <resources>
      <resource id="ipmi-ctl1" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="ipmi-ctl2" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="ipmi-ctl3" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <resource id="ipmi-compute-1" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="ipmi-compute-2" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <resource id="fence-nova" resource_agent="stonith:fence_nova_evac" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <clone id="nova-evacuate-clone" multi_state="false" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl1" id="1" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl2" id="2" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl3" id="3" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      </clone>
    </resources>
  </cluster_status>
  <modifications>
    <modify_node action="Failing" node="ctl2"/>
  </modifications>
  <actions>
    <node_action task="Fence (off)" node="ctl2" reason="peer is no longer part of the cluster"/>
    <rsc_action action="move" resource="ipmi-ctl3" source="ctl2" dest="ctl1"/>
    <rsc_action action="move" resource="compute-2" source="ctl2" dest="ctl3"/>
    <rsc_action action="move" resource="fence-nova" source="ctl2" dest="ctl3"/>
    <rsc_action action="stop" resource="nova-evacuate:1" node="ctl2" reason="node availability"/>
  </actions>
  <transition>
    <pseudo_action task="ipmi-ctl3_stop_0"/>
    <pseudo_action task="compute-2_stop_0"/>
    <pseudo_action task="fence-nova_stop_0"/>
    <fencing_action target="ctl2" op="off"/>
    <rsc_action resource="ipmi-ctl3" op="start" node="ctl1"/>
    <rsc_action resource="compute-2" op="start" node="ctl3"/>
    <rsc_action resource="fence-nova" op="start" node="ctl3"/>
    <pseudo_action task="nova-evacuate-clone_stop_0"/>
    <rsc_action resource="ipmi-ctl3" op="monitor" node="ctl1" interval="60000"/>
    <rsc_action resource="compute-2" op="monitor" node="ctl3" interval="3000"/>
    <rsc_action resource="fence-nova" op="monitor" node="ctl3" interval="60000"/>
    <pseudo_action task="nova-evacuate_stop_0"/>
    <pseudo_action task="nova-evacuate-clone_stopped_0"/>
  </transition>
  <revised_cluster_status>
    <nodes>
      <node name="compute-1" id="compute-1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="true" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="true" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="&lt;3.15.1" shutdown="false" expected_up="true" is_dc="true" resources_running="5" type="member"/>
      <node name="ctl2" id="2" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="member"/>
      <node name="ctl3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="&lt;3.15.1" shutdown="false" expected_up="true" is_dc="false" resources_running="5" type="member"/>
    </nodes>
    <resources>
      <resource id="ipmi-ctl1" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="ipmi-ctl2" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="ipmi-ctl3" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="ipmi-compute-1" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="ipmi-compute-2" resource_agent="stonith:fence_ipmilan" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="fence-nova" resource_agent="stonith:fence_nova_evac" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <clone id="nova-evacuate-clone" multi_state="false" unique="false" managed="true" disabled="false" failed="false" failure_ignored="false">
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl1" id="1" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl3" id="3" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      </clone>
    </resources>
  </revised_cluster_status>
  <status code="0" message="OK"/>
</pacemaker-result>
