<diff format="2">
  <change operation="modify" path="/cib/configuration/crm_config/cluster_property_set[@id='cib-bootstrap-options']/nvpair[@id='action']">
    <change-list>
      <change-attr name="value" operation="set" value="reboot" was="off"/>
    </change-list>
    <change-result>
      <nvpair id="action" name="stonith-action" value="reboot"/>
    </change-result>
  </change>
  <change operation="delete" path="/cib/configuration/crm_config/cluster_property_set[@id='cib-bootstrap-options']/nvpair[@id='cib-bootstrap-options-concurrent-fencing']">
    <nvpair id="cib-bootstrap-options-concurrent-fencing" name="concurrent-fencing" value="true"/>
  </change>
  <change operation="delete" path="/cib/configuration/crm_config/cluster_property_set[@id='cib-bootstrap-options']/nvpair[@id='cib-bootstrap-options-load-threshold']">
    <nvpair id="cib-bootstrap-options-load-threshold" name="load-threshold" value="0%"/>
  </change>
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='bmc']/instance_attributes[@id='bmc-a']/nvpair[@id='bmc-a-pcmk_off_retries']">
    <nvpair id="bmc-a-pcmk_off_retries" name="pcmk_off_retries" value="20"/>
  </change>
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='bmc']/operations">
    <operations>
      <op id="bmc-start-0" name="start" interval="0" on-fail="ignore"/>
    </operations>
  </change>
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='bmc']/meta_attributes[@id='bmc-meta_attributes']">
    <meta_attributes id="bmc-meta_attributes">
      <nvpair id="bmc-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='compute-2']/operations">
    <operations>
      <op id="compute-2-monitor-3s" name="monitor" interval="3s" timeout="10s"/>
    </operations>
  </change>
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='compute-2']/meta_attributes[@id='compute-2-meta_attributes']">
    <meta_attributes id="compute-2-meta_attributes">
      <nvpair id="compute-2-meta_attributes-failure-timeout" name="failure-timeout" value="120s"/>
      <nvpair id="compute-2-meta_attributes-resource-stickiness" name="resource-stickiness" value="1"/>
    </meta_attributes>
  </change>
  <change operation="delete" path="/cib/configuration/resources/primitive[@id='fence-nova']">
    <primitive id="fence-nova" class="stonith" type="fence_nova_evac">
      <instance_attributes id="fence-nova-instance_attributes">
        <nvpair id="fence-nova-instance_attributes-auth_url" name="auth_url" value="http://127.0.0.1:41651/v3"/>
        <nvpair id="fence-nova-instance_attributes-username" name="username" value="admin"/>
        <nvpair id="fence-nova-instance_attributes-password_file" name="password_file" value="/run/setup/password"/>
        <nvpair id="fence-nova-instance_attributes-tenant_name" name="tenant_name" value="admin"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_host_check" name="pcmk_host_check" value="static-list"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="compute-2:compute-2"/>
        <nvpair id="fence-nova-instance_attributes-pcmk_action_limit" name="pcmk_action_limit" value="-1"/>
      </instance_attributes>
      <operations>
        <op id="fence-nova-monitor-60s" name="monitor" interval="60s" timeout="20s"/>
      </operations>
    </primitive>
  </change>
  <change operation="delete" path="/cib/configuration/resources/clone[@id='nova-evacuate-clone']">
    <clone id="nova-evacuate-clone">
      <meta_attributes id="nova-evacuate-clone-meta_attributes">
        <nvpair id="nova-evacuate-clone-meta_attributes-interleave" name="interleave" value="true"/>
      </meta_attributes>
      <primitive id="nova-evacuate" class="ocf" provider="openstack" type="nova-evacuate">
        <instance_attributes id="nova-evacuate-instance_attributes">
          <nvpair id="nova-evacuate-instance_attributes-auth_url" name="auth_url" value="http://127.0.0.1:41651/v3"/>
          <nvpair id="nova-evacuate-instance_attributes-username" name="username" value="admin"/>
          <nvpair id="nova-evacuate-instance_attributes-password_file" name="password_file" value="/run/setup/password"/>
          <nvpair id="nova-evacuate-instance_attributes-tenant_name" name="tenant_name" value="admin"/>
        </instance_attributes>
        <operations>
          <op id="nova-evacuate-start-0" name="start" interval="0" timeout="20s"/>
          <op id="nova-evacuate-stop-0" name="stop" interval="0" timeout="20s"/>
          <op id="nova-evacuate-monitor-10s" name="monitor" interval="10s" timeout="20s"/>
        </operations>
      </primitive>
    </clone>
  </change>
  <change operation="delete" path="/cib/configuration/constraints/rsc_location[@id='nova-evacuate-on-controllers']">
    <rsc_location id="nova-evacuate-on-controllers" rsc="nova-evacuate-clone" resource-discovery="never">
      <rule id="nova-evacuate-on-controllers-rule" score="-INFINITY">
        <expression id="nova-evacuate-on-controllers-rule-expression" attribute="#kind" operation="ne" value="cluster"/>
      </rule>
    </rsc_location>
  </change>
  <change operation="delete" path="/cib/configuration/fencing-topology">
    <fencing-topology>
      <fencing-level id="fl-compute-2-1" target="compute-2" index="1" devices="bmc,fence-nova"/>
    </fencing-topology>
  </change>
  <change operation="delete" path="/cib/configuration/alerts">
    <alerts>
      <alert id="nova-evac-alert" path="/usr/sbin/nova-evac"/>
    </alerts>
  </change>
</diff>
