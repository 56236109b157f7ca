<primitive id="nova-evacuate" class="ocf" provider="openstack" type="nova-evacuate">
  <instance_attributes id="nova-evacuate-instance_attributes">
    <nvpair name="auth_url" value="http://10.77.0.250:5000/v3" id="nova-evacuate-instance_attributes-auth_url"/>
    <nvpair name="username" value="admin" id="nova-evacuate-instance_attributes-username"/>
    <nvpair name="password" value="secret" id="nova-evacuate-instance_attributes-password"/>
    <nvpair name="tenant_name" value="admin" id="nova-evacuate-instance_attributes-tenant_name"/>
    <nvpair name="records" value="/var/tmp/records" id="nova-evacuate-instance_attributes-records"/>
  </instance_attributes>
  <operations>
    <op name="monitor" interval="10s" timeout="20s" id="nova-evacuate-monitor-10s"/>
  </operations>
</primitive>
