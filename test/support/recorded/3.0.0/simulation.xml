<pacemaker-result api-version="2.38" request="/var/cache/nova-evac-lanes/trixie/usr/sbin/crm_simulate --simulate --xml-file=in.xml --save-output=out.xml --output-as=xml">
  <cluster_status>
    <nodes>
      <node name="compute-1" id="compute-1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-3" id="compute-3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="3" type="member"/>
      <node name="ctl2" id="2" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="true" health="green" shutdown="false" expected_up="true" is_dc="false" resources_running="3" type="member"/>
      <node name="ctl3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="3" type="member"/>
    </nodes>
    <resources>
      <resource id="bmc-ctl" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="bmc" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="false"/>
      </resource>
      <resource id="fence-nova" resource_agent="stonith:fence_nova_evac" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="false"/>
      </resource>
      <resource id="compute-3" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <clone id="nova-evacuate-clone" multi_state="false" unique="false" maintenance="false" managed="true" disabled="false" failed="false" failure_ignored="false">
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl1" id="1" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl2" id="2" cached="false"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl3" id="3" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      </clone>
    </resources>
  </cluster_status>
  <actions>
    <node_action task="Fence (off)" node="ctl2" reason="peer is no longer part of the cluster"/>
    <rsc_action action="restart" resource="bmc-ctl" source="ctl1" reason="resource definition change"/>
    <rsc_action action="move" resource="bmc" source="ctl2" dest="ctl1"/>
    <rsc_action action="restart" resource="fence-nova" source="ctl3" reason="resource definition change"/>
    <rsc_action action="move" resource="compute-2" source="ctl2" dest="ctl3"/>
    <rsc_action action="restart" resource="nova-evacuate:0" source="ctl1" reason="resource definition change"/>
    <rsc_action action="stop" resource="nova-evacuate:1" node="ctl2" reason="node availability"/>
    <rsc_action action="restart" resource="nova-evacuate:2" source="ctl3" reason="resource definition change"/>
  </actions>
  <transition>
    <rsc_action resource="bmc-ctl" op="stop" node="ctl1"/>
    <rsc_action resource="bmc-ctl" op="start" node="ctl1"/>
    <rsc_action resource="bmc-ctl" op="monitor" node="ctl1" interval="60000"/>
    <pseudo_action task="bmc_stop_0"/>
    <rsc_action resource="fence-nova" op="stop" node="ctl3"/>
    <rsc_action resource="fence-nova" op="start" node="ctl3"/>
    <rsc_action resource="fence-nova" op="monitor" node="ctl3" interval="60000"/>
    <pseudo_action task="compute-2_stop_0"/>
    <fencing_action target="ctl2" op="off"/>
    <rsc_action resource="bmc" op="start" node="ctl1"/>
    <rsc_action resource="compute-2" op="start" node="ctl3"/>
    <pseudo_action task="nova-evacuate-clone_stop_0"/>
    <rsc_action resource="bmc" op="monitor" node="ctl1" interval="60000"/>
    <rsc_action resource="compute-2" op="monitor" node="ctl3" interval="3000"/>
    <rsc_action resource="nova-evacuate" op="stop" node="ctl1"/>
    <pseudo_action task="nova-evacuate_stop_0"/>
    <rsc_action resource="nova-evacuate" op="stop" node="ctl3"/>
    <pseudo_action task="nova-evacuate-clone_stopped_0"/>
    <pseudo_action task="nova-evacuate-clone_start_0"/>
    <rsc_action resource="nova-evacuate" op="start" node="ctl1"/>
    <rsc_action resource="nova-evacuate" op="monitor" node="ctl1" interval="10000"/>
    <rsc_action resource="nova-evacuate" op="start" node="ctl3"/>
    <rsc_action resource="nova-evacuate" op="monitor" node="ctl3" interval="10000"/>
    <pseudo_action task="nova-evacuate-clone_running_0"/>
  </transition>
  <revised_cluster_status>
    <nodes>
      <node name="compute-1" id="compute-1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-3" id="compute-3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="4" type="member"/>
      <node name="ctl2" id="2" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="member"/>
      <node name="ctl3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="4" type="member"/>
    </nodes>
    <resources>
      <resource id="bmc-ctl" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="bmc" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="fence-nova" resource_agent="stonith:fence_nova_evac" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="compute-3" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <clone id="nova-evacuate-clone" multi_state="false" unique="false" maintenance="false" managed="true" disabled="false" failed="false" failure_ignored="false">
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl1" id="1" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl3" id="3" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Stopped" active="false" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="0"/>
      </clone>
    </resources>
  </revised_cluster_status>
  <status code="0" message="OK"/>
</pacemaker-result>
