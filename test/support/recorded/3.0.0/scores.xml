<pacemaker-result api-version="2.38" request="/var/cache/nova-evac-lanes/trixie/usr/sbin/crm_simulate --xml-file=cib.xml --show-scores --output-as=xml">
  <cluster_status>
    <nodes>
      <node name="compute-1" id="compute-1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-2" id="compute-2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="compute-3" id="compute-3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="remote"/>
      <node name="ctl1" id="1" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="true" resources_running="3" type="member"/>
      <node name="ctl2" id="2" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="3" type="member"/>
      <node name="ctl3" id="3" online="true" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="false" health="green" feature_set="3.16.1" shutdown="false" expected_up="true" is_dc="false" resources_running="3" type="member"/>
    </nodes>
    <resources>
      <resource id="bmc-ctl" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="bmc" resource_agent="stonith:fence_lab" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <resource id="fence-nova" resource_agent="stonith:fence_nova_evac" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <resource id="compute-1" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl1" id="1" cached="true"/>
      </resource>
      <resource id="compute-2" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl2" id="2" cached="true"/>
      </resource>
      <resource id="compute-3" resource_agent="ocf:pacemaker:remote" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
        <node name="ctl3" id="3" cached="true"/>
      </resource>
      <clone id="nova-evacuate-clone" multi_state="false" unique="false" maintenance="false" managed="true" disabled="false" failed="false" failure_ignored="false">
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl1" id="1" cached="true"/>
        </resource>
        <resource id="nova-evacuate" resource_agent="ocf:openstack:nova-evacuate" role="Started" active="true" orphaned="false" blocked="false" maintenance="false" managed="true" failed="false" failure_ignored="false" nodes_running_on="1">
          <node name="ctl2" id="2" cached="true"/>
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
  <allocations>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="compute-1"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="compute-1"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="compute-1"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="0" id="compute-1"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="0" id="compute-1"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="compute-1"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="compute-2"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="compute-2"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="compute-2"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="0" id="compute-2"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="0" id="compute-2"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="compute-2"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="compute-3"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="compute-3"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="compute-3"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="0" id="compute-3"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="0" id="compute-3"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="compute-3"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="bmc-ctl"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="bmc-ctl"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="bmc-ctl"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="1" id="bmc-ctl"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="0" id="bmc-ctl"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="bmc-ctl"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="bmc"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="bmc"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="bmc"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="0" id="bmc"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="1" id="bmc"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="bmc"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="fence-nova"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="fence-nova"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="fence-nova"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="0" id="fence-nova"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="0" id="fence-nova"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="fence-nova"/>
    <node_weight function="pcmk__clone_assign" node="compute-1" score="-INFINITY" id="nova-evacuate-clone"/>
    <node_weight function="pcmk__clone_assign" node="compute-2" score="-INFINITY" id="nova-evacuate-clone"/>
    <node_weight function="pcmk__clone_assign" node="compute-3" score="-INFINITY" id="nova-evacuate-clone"/>
    <node_weight function="pcmk__clone_assign" node="ctl1" score="0" id="nova-evacuate-clone"/>
    <node_weight function="pcmk__clone_assign" node="ctl2" score="0" id="nova-evacuate-clone"/>
    <node_weight function="pcmk__clone_assign" node="ctl3" score="0" id="nova-evacuate-clone"/>
    <node_weight function="pcmk__clone_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:0"/>
    <node_weight function="pcmk__clone_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:0"/>
    <node_weight function="pcmk__clone_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:0"/>
    <node_weight function="pcmk__clone_assign" node="ctl1" score="1" id="nova-evacuate:0"/>
    <node_weight function="pcmk__clone_assign" node="ctl2" score="0" id="nova-evacuate:0"/>
    <node_weight function="pcmk__clone_assign" node="ctl3" score="0" id="nova-evacuate:0"/>
    <node_weight function="pcmk__clone_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:1"/>
    <node_weight function="pcmk__clone_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:1"/>
    <node_weight function="pcmk__clone_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:1"/>
    <node_weight function="pcmk__clone_assign" node="ctl1" score="0" id="nova-evacuate:1"/>
    <node_weight function="pcmk__clone_assign" node="ctl2" score="1" id="nova-evacuate:1"/>
    <node_weight function="pcmk__clone_assign" node="ctl3" score="0" id="nova-evacuate:1"/>
    <node_weight function="pcmk__clone_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__clone_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__clone_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__clone_assign" node="ctl1" score="0" id="nova-evacuate:2"/>
    <node_weight function="pcmk__clone_assign" node="ctl2" score="0" id="nova-evacuate:2"/>
    <node_weight function="pcmk__clone_assign" node="ctl3" score="1" id="nova-evacuate:2"/>
    <node_weight function="pcmk__clone_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__clone_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__clone_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__clone_assign" node="ctl1" score="0" id="nova-evacuate:3"/>
    <node_weight function="pcmk__clone_assign" node="ctl2" score="0" id="nova-evacuate:3"/>
    <node_weight function="pcmk__clone_assign" node="ctl3" score="0" id="nova-evacuate:3"/>
    <node_weight function="pcmk__clone_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__clone_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__clone_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__clone_assign" node="ctl1" score="0" id="nova-evacuate:4"/>
    <node_weight function="pcmk__clone_assign" node="ctl2" score="0" id="nova-evacuate:4"/>
    <node_weight function="pcmk__clone_assign" node="ctl3" score="0" id="nova-evacuate:4"/>
    <node_weight function="pcmk__clone_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__clone_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__clone_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__clone_assign" node="ctl1" score="0" id="nova-evacuate:5"/>
    <node_weight function="pcmk__clone_assign" node="ctl2" score="0" id="nova-evacuate:5"/>
    <node_weight function="pcmk__clone_assign" node="ctl3" score="0" id="nova-evacuate:5"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:0"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:0"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:0"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="1" id="nova-evacuate:0"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="0" id="nova-evacuate:0"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="nova-evacuate:0"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:1"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:1"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:1"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="-INFINITY" id="nova-evacuate:1"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="1" id="nova-evacuate:1"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="0" id="nova-evacuate:1"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="-INFINITY" id="nova-evacuate:2"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="1" id="nova-evacuate:2"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="-INFINITY" id="nova-evacuate:3"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="-INFINITY" id="nova-evacuate:4"/>
    <node_weight function="pcmk__primitive_assign" node="compute-1" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__primitive_assign" node="compute-2" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__primitive_assign" node="compute-3" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__primitive_assign" node="ctl1" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__primitive_assign" node="ctl2" score="-INFINITY" id="nova-evacuate:5"/>
    <node_weight function="pcmk__primitive_assign" node="ctl3" score="-INFINITY" id="nova-evacuate:5"/>
  </allocations>
  <actions>
    <rsc_action action="restart" resource="bmc-ctl" source="ctl1" reason="resource definition change"/>
    <rsc_action action="restart" resource="bmc" source="ctl2" reason="resource definition change"/>
    <rsc_action action="restart" resource="fence-nova" source="ctl3" reason="resource definition change"/>
    <rsc_action action="restart" resource="nova-evacuate:0" source="ctl1" reason="resource definition change"/>
    <rsc_action action="restart" resource="nova-evacuate:1" source="ctl2" reason="resource definition change"/>
    <rsc_action action="restart" resource="nova-evacuate:2" source="ctl3" reason="resource definition change"/>
  </actions>
  <status code="0" message="OK"/>
</pacemaker-result>
