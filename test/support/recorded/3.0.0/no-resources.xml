<pacemaker-result api-version="2.38" request="/var/cache/nova-evac-lanes/trixie/usr/sbin/crm_mon --one-shot --output-as=xml --inactive --include=none,dc,counts,options,nodes,resources">
  <summary>
    <current_dc present="false"/>
    <nodes_configured number="1"/>
    <resources_configured number="0" disabled="0" blocked="0"/>
    <cluster_options stonith-enabled="true" symmetric-cluster="true" no-quorum-policy="stop" maintenance-mode="false" stop-all-resources="false" stonith-timeout-ms="60000" priority-fencing-delay-ms="0"/>
  </summary>
  <nodes>
    <node name="ctl1" id="1" online="false" standby="false" standby_onfail="false" maintenance="false" pending="false" unclean="true" health="green" shutdown="false" expected_up="false" is_dc="false" resources_running="0" type="member"/>
  </nodes>
  <status code="0" message="OK"/>
</pacemaker-result>
