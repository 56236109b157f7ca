<xpath-query>
  <primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">
    <instance_attributes id="compute-1-instance_attributes">
      <nvpair name="server" value="10.77.0.101" id="compute-1-instance_attributes-server"/>
    </instance_attributes>
    <operations>
      <op name="monitor" interval="3s" timeout="10s" id="compute-1-monitor-3s"/>
    </operations>
  </primitive>
  <primitive id="compute-2" class="ocf" provider="pacemaker" type="remote">
    <instance_attributes id="compute-2-instance_attributes">
      <nvpair name="server" value="10.77.0.102" id="compute-2-instance_attributes-server"/>
      <nvpair name="port" value="3121" id="compute-2-instance_attributes-port"/>
    </instance_attributes>
    <operations>
      <op name="monitor" interval="3s" timeout="10s" id="compute-2-monitor-3s"/>
    </operations>
  </primitive>
</xpath-query>
