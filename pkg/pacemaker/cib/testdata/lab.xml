<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="7" num_updates="84" admin_epoch="0" cib-last-written="Wed Nov 25 15:04:39 2026" update-origin="ctl1" update-client="cibadmin" update-user="root" have-quorum="1" dc-uuid="1">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-dc-deadtime" name="dc-deadtime" value="20s"/>
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-have-watchdog" name="have-watchdog" value="false"/>
        <!-- Recorded on 2.1.5, for which check has a hint. -->
        <nvpair id="cib-bootstrap-options-dc-version" name="dc-version" value="2.1.6"/>
        <nvpair id="cib-bootstrap-options-cluster-infrastructure" name="cluster-infrastructure" value="corosync"/>
        <nvpair id="cib-bootstrap-options-cluster-name" name="cluster-name" value="chk"/>
        <nvpair name="stonith-action" value="off" id="cib-bootstrap-options-stonith-action"/>
        <nvpair name="stonith-timeout" value="60s" id="cib-bootstrap-options-stonith-timeout"/>
        <nvpair name="concurrent-fencing" value="true" id="cib-bootstrap-options-concurrent-fencing"/>
        <nvpair name="load-threshold" value="0%" id="cib-bootstrap-options-load-threshold"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="ctl1"/>
      <node id="2" uname="ctl2"/>
      <node id="3" uname="ctl3"/>
    </nodes>
    <resources>
      <primitive id="bmc-ctl" class="stonith" type="fence_lab">
        <instance_attributes id="bmc-ctl-instance_attributes">
          <nvpair name="pcmk_host_list" value="ctl1 ctl2 ctl3" id="bmc-ctl-instance_attributes-pcmk_host_list"/>
          <nvpair name="pcmk_off_action" value="reboot" id="bmc-ctl-instance_attributes-pcmk_off_action"/>
          <nvpair name="pcmk_off_retries" value="20" id="bmc-ctl-instance_attributes-pcmk_off_retries"/>
          <nvpair name="pcmk_reboot_retries" value="20" id="bmc-ctl-instance_attributes-pcmk_reboot_retries"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" on-fail="ignore" id="bmc-ctl-monitor-60s"/>
          <op name="start" interval="0" on-fail="ignore" id="bmc-ctl-start-0"/>
        </operations>
        <meta_attributes id="bmc-ctl-meta_attributes">
          <nvpair name="resource-stickiness" value="1" id="bmc-ctl-meta_attributes-resource-stickiness"/>
        </meta_attributes>
      </primitive>
      <primitive id="bmc" class="stonith" type="fence_lab">
        <instance_attributes id="bmc-instance_attributes">
          <nvpair name="pcmk_host_list" value="compute-1 compute-2 compute-3" id="bmc-instance_attributes-pcmk_host_list"/>
          <nvpair name="pcmk_off_retries" value="20" id="bmc-instance_attributes-pcmk_off_retries"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" on-fail="ignore" id="bmc-monitor-60s"/>
          <op name="start" interval="0" on-fail="ignore" id="bmc-start-0"/>
        </operations>
        <meta_attributes id="bmc-meta_attributes">
          <nvpair name="resource-stickiness" value="1" id="bmc-meta_attributes-resource-stickiness"/>
        </meta_attributes>
      </primitive>
      <primitive id="fence-nova" class="stonith" type="fence_nova_evac">
        <instance_attributes id="fence-nova-instance_attributes">
          <nvpair name="auth_url" value="http://cloud:5000/v3" id="fence-nova-instance_attributes-auth_url"/>
          <nvpair name="username" value="admin" id="fence-nova-instance_attributes-username"/>
          <nvpair name="password" value="secret" id="fence-nova-instance_attributes-password"/>
          <nvpair name="tenant_name" value="admin" id="fence-nova-instance_attributes-tenant_name"/>
          <nvpair name="pcmk_host_check" value="static-list" id="fence-nova-instance_attributes-pcmk_host_check"/>
          <nvpair name="pcmk_host_map" value="compute-1:compute-1;compute-2:compute-2;compute-3:compute-3" id="fence-nova-instance_attributes-pcmk_host_map"/>
          <nvpair name="pcmk_action_limit" value="-1" id="fence-nova-instance_attributes-pcmk_action_limit"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="fence-nova-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-1-instance_attributes">
          <nvpair name="server" value="10.77.0.101" id="compute-1-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="compute-1-monitor-3s"/>
        </operations>
        <meta_attributes id="compute-1-meta_attributes">
          <nvpair name="failure-timeout" value="120s" id="compute-1-meta_attributes-failure-timeout"/>
          <nvpair name="resource-stickiness" value="1" id="compute-1-meta_attributes-resource-stickiness"/>
        </meta_attributes>
      </primitive>
      <primitive id="compute-2" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-2-instance_attributes">
          <nvpair name="server" value="10.77.0.102" id="compute-2-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="compute-2-monitor-3s"/>
        </operations>
        <meta_attributes id="compute-2-meta_attributes">
          <nvpair name="failure-timeout" value="120s" id="compute-2-meta_attributes-failure-timeout"/>
          <nvpair name="resource-stickiness" value="1" id="compute-2-meta_attributes-resource-stickiness"/>
        </meta_attributes>
      </primitive>
      <primitive id="compute-3" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-3-instance_attributes">
          <nvpair name="server" value="10.77.0.103" id="compute-3-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="3s" timeout="10s" id="compute-3-monitor-3s"/>
        </operations>
        <meta_attributes id="compute-3-meta_attributes">
          <nvpair name="failure-timeout" value="120s" id="compute-3-meta_attributes-failure-timeout"/>
          <nvpair name="resource-stickiness" value="1" id="compute-3-meta_attributes-resource-stickiness"/>
        </meta_attributes>
      </primitive>
      <clone id="nova-evacuate-clone">
        <meta_attributes id="nova-evacuate-clone-meta_attributes">
          <nvpair name="interleave" value="true" id="nova-evacuate-clone-meta_attributes-interleave"/>
        </meta_attributes>
        <primitive id="nova-evacuate" class="ocf" provider="openstack" type="nova-evacuate">
          <instance_attributes id="nova-evacuate-instance_attributes">
            <nvpair name="auth_url" value="http://cloud:5000/v3" id="nova-evacuate-instance_attributes-auth_url"/>
            <nvpair name="username" value="admin" id="nova-evacuate-instance_attributes-username"/>
            <nvpair name="password" value="secret" id="nova-evacuate-instance_attributes-password"/>
            <nvpair name="tenant_name" value="admin" id="nova-evacuate-instance_attributes-tenant_name"/>
          </instance_attributes>
          <operations>
            <op name="start" interval="0" timeout="20s" id="nova-evacuate-start-0"/>
            <op name="stop" interval="0" timeout="20s" id="nova-evacuate-stop-0"/>
            <op name="monitor" interval="10s" timeout="20s" id="nova-evacuate-monitor-10s"/>
          </operations>
        </primitive>
      </clone>
    </resources>
    <constraints>
      <rsc_location id="nova-evacuate-on-controllers" rsc="nova-evacuate-clone" resource-discovery="never">
        <rule score="-INFINITY" id="nova-evacuate-on-controllers-rule">
          <expression operation="eq" attribute="#kind" value="remote" id="nova-evacuate-on-controllers-rule-expression"/>
        </rule>
      </rsc_location>
    </constraints>
    <fencing-topology>
      <fencing-level target="ctl1" index="1" devices="bmc-ctl" id="fencing"/>
      <fencing-level target="ctl2" index="1" devices="bmc-ctl" id="fencing-0"/>
      <fencing-level target="ctl3" index="1" devices="bmc-ctl" id="fencing-1"/>
      <fencing-level target="compute-1" index="1" devices="bmc,fence-nova" id="fencing-2"/>
      <fencing-level target="compute-2" index="1" devices="bmc,fence-nova" id="fencing-3"/>
      <fencing-level target="compute-3" index="1" devices="bmc,fence-nova" id="fencing-4"/>
    </fencing-topology>
  </configuration>
  <status>
    <node_state id="1" uname="ctl1" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member" expected="member">
      <lrm id="1">
        <lrm_resources>
          <lrm_resource id="bmc-ctl" type="fence_lab" class="stonith">
            <lrm_rsc_op id="bmc-ctl_last_0" operation_key="bmc-ctl_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="22:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;22:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="14" rc-code="0" op-status="0" interval="0" last-rc-change="1795619080" exec-time="11" queue-time="0" op-digest="c1751bd08c7c173f3cde5420ad72746a"/>
            <lrm_rsc_op id="bmc-ctl_monitor_60000" operation_key="bmc-ctl_monitor_60000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="23:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;23:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="16" rc-code="0" op-status="0" interval="60000" last-rc-change="1795619080" exec-time="4" queue-time="0" op-digest="f01eca5618d48f64ac2e87aff54983b6"/>
          </lrm_resource>
          <lrm_resource id="bmc" type="fence_lab" class="stonith">
            <lrm_rsc_op id="bmc_last_0" operation_key="bmc_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="2:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;2:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="9" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="c15a8e06bb6ae4587f5018318e67f1ec"/>
          </lrm_resource>
          <lrm_resource id="fence-nova" type="fence_nova_evac" class="stonith">
            <lrm_rsc_op id="fence-nova_last_0" operation_key="fence-nova_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="3:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;3:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="13" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="a0e633f3b4a45d6f3496380bf171fddb" op-secure-params="  passwd password  " op-secure-digest="43529e4ed8723301f1d61cdc3879f350"/>
          </lrm_resource>
          <lrm_resource id="compute-1" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-1_last_0" operation_key="compute-1_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="28:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;28:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="670975458df76010cb1c8e733f1714c4" op-force-restart="  port server  " op-restart-digest="670975458df76010cb1c8e733f1714c4"/>
            <lrm_rsc_op id="compute-1_monitor_3000" operation_key="compute-1_monitor_3000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="15:1:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;15:1:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="5" rc-code="0" op-status="0" interval="3000" last-rc-change="1795619081" exec-time="0" queue-time="0" op-digest="28a6a0397f07d6d2607661d69bfd8ff0"/>
          </lrm_resource>
          <lrm_resource id="compute-2" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-2_last_0" operation_key="compute-2_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="5:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;5:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="2" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="de926b10e9b9a24ab1965a7526c6ed7a" op-force-restart="  port server  " op-restart-digest="de926b10e9b9a24ab1965a7526c6ed7a"/>
          </lrm_resource>
          <lrm_resource id="compute-3" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-3_last_0" operation_key="compute-3_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="6:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;6:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="3" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="9cbcc33f939754d58095e01c39951c94" op-force-restart="  port server  " op-restart-digest="9cbcc33f939754d58095e01c39951c94"/>
          </lrm_resource>
          <lrm_resource id="nova-evacuate" type="nova-evacuate" class="ocf" provider="openstack">
            <lrm_rsc_op id="nova-evacuate_last_0" operation_key="nova-evacuate_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="34:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;34:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="24" rc-code="0" op-status="0" interval="0" last-rc-change="1795619080" exec-time="32" queue-time="0" op-digest="dadd4bcce186b0a1d9a2c2604e23d40e" op-secure-params="  password  " op-secure-digest="0d4e4ac0264e7184c3a2c4aaa7c3ee40"/>
            <lrm_rsc_op id="nova-evacuate_monitor_10000" operation_key="nova-evacuate_monitor_10000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="35:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;35:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl1" call-id="25" rc-code="0" op-status="0" interval="10000" last-rc-change="1795619081" exec-time="14" queue-time="0" op-digest="47b8177f9c8695b2c1542c156508bf0a" op-secure-params="  password  " op-secure-digest="c09c2d6dcfc462cde8395510b83587cd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
      <transient_attributes id="1">
        <instance_attributes id="status-1">
          <nvpair id="status-1-.feature-set" name="#feature-set" value="3.16.1"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
    <node_state id="2" uname="ctl2" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member" expected="member">
      <lrm id="2">
        <lrm_resources>
          <lrm_resource id="bmc-ctl" type="fence_lab" class="stonith">
            <lrm_rsc_op id="bmc-ctl_last_0" operation_key="bmc-ctl_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="8:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;8:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="5" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="1" queue-time="0" op-digest="c1751bd08c7c173f3cde5420ad72746a"/>
          </lrm_resource>
          <lrm_resource id="bmc" type="fence_lab" class="stonith">
            <lrm_rsc_op id="bmc_last_0" operation_key="bmc_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="24:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;24:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="17" rc-code="0" op-status="0" interval="0" last-rc-change="1795619080" exec-time="4" queue-time="0" op-digest="c15a8e06bb6ae4587f5018318e67f1ec"/>
            <lrm_rsc_op id="bmc_monitor_60000" operation_key="bmc_monitor_60000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="25:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;25:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="23" rc-code="0" op-status="0" interval="60000" last-rc-change="1795619080" exec-time="5" queue-time="0" op-digest="a7eae8c0c55ca7e30612888217171c1b"/>
          </lrm_resource>
          <lrm_resource id="fence-nova" type="fence_nova_evac" class="stonith">
            <lrm_rsc_op id="fence-nova_last_0" operation_key="fence-nova_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="10:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;10:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="14" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="a0e633f3b4a45d6f3496380bf171fddb" op-secure-params="  passwd password  " op-secure-digest="43529e4ed8723301f1d61cdc3879f350"/>
          </lrm_resource>
          <lrm_resource id="compute-1" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-1_last_0" operation_key="compute-1_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="11:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;11:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="670975458df76010cb1c8e733f1714c4" op-force-restart="  port server  " op-restart-digest="670975458df76010cb1c8e733f1714c4"/>
          </lrm_resource>
          <lrm_resource id="compute-2" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-2_last_0" operation_key="compute-2_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="30:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;30:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="de926b10e9b9a24ab1965a7526c6ed7a" op-force-restart="  port server  " op-restart-digest="de926b10e9b9a24ab1965a7526c6ed7a"/>
            <lrm_rsc_op id="compute-2_monitor_3000" operation_key="compute-2_monitor_3000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="18:1:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;18:1:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="5" rc-code="0" op-status="0" interval="3000" last-rc-change="1795619081" exec-time="0" queue-time="0" op-digest="b4867a28d705fe742081e9915ca04a51"/>
          </lrm_resource>
          <lrm_resource id="compute-3" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-3_last_0" operation_key="compute-3_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="13:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;13:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="3" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="9cbcc33f939754d58095e01c39951c94" op-force-restart="  port server  " op-restart-digest="9cbcc33f939754d58095e01c39951c94"/>
          </lrm_resource>
          <lrm_resource id="nova-evacuate" type="nova-evacuate" class="ocf" provider="openstack">
            <lrm_rsc_op id="nova-evacuate_last_0" operation_key="nova-evacuate_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="36:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;36:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="24" rc-code="0" op-status="0" interval="0" last-rc-change="1795619081" exec-time="48" queue-time="0" op-digest="dadd4bcce186b0a1d9a2c2604e23d40e" op-secure-params="  password  " op-secure-digest="0d4e4ac0264e7184c3a2c4aaa7c3ee40"/>
            <lrm_rsc_op id="nova-evacuate_monitor_10000" operation_key="nova-evacuate_monitor_10000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="37:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;37:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl2" call-id="25" rc-code="0" op-status="0" interval="10000" last-rc-change="1795619081" exec-time="10" queue-time="0" op-digest="47b8177f9c8695b2c1542c156508bf0a" op-secure-params="  password  " op-secure-digest="c09c2d6dcfc462cde8395510b83587cd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
      <transient_attributes id="2">
        <instance_attributes id="status-2">
          <nvpair id="status-2-.feature-set" name="#feature-set" value="3.16.1"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
    <node_state id="3" uname="ctl3" in_ccm="true" crmd="online" crm-debug-origin="do_update_resource" join="member" expected="member">
      <lrm id="3">
        <lrm_resources>
          <lrm_resource id="bmc-ctl" type="fence_lab" class="stonith">
            <lrm_rsc_op id="bmc-ctl_last_0" operation_key="bmc-ctl_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="15:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;15:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="5" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="c1751bd08c7c173f3cde5420ad72746a"/>
          </lrm_resource>
          <lrm_resource id="bmc" type="fence_lab" class="stonith">
            <lrm_rsc_op id="bmc_last_0" operation_key="bmc_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="16:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;16:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="9" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="c15a8e06bb6ae4587f5018318e67f1ec"/>
          </lrm_resource>
          <lrm_resource id="fence-nova" type="fence_nova_evac" class="stonith">
            <lrm_rsc_op id="fence-nova_last_0" operation_key="fence-nova_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="26:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;26:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="22" rc-code="0" op-status="0" interval="0" last-rc-change="1795619080" exec-time="143" queue-time="0" op-digest="a0e633f3b4a45d6f3496380bf171fddb" op-secure-params="  passwd password  " op-secure-digest="43529e4ed8723301f1d61cdc3879f350"/>
            <lrm_rsc_op id="fence-nova_monitor_60000" operation_key="fence-nova_monitor_60000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="27:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;27:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="23" rc-code="0" op-status="0" interval="60000" last-rc-change="1795619081" exec-time="50" queue-time="0" op-digest="c7e9ae4131c019cf244fbb6b10709488" op-secure-params="  passwd password  " op-secure-digest="770ff1644e69598d5358728b29529b47"/>
          </lrm_resource>
          <lrm_resource id="compute-1" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-1_last_0" operation_key="compute-1_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="18:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;18:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="1" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="670975458df76010cb1c8e733f1714c4" op-force-restart="  port server  " op-restart-digest="670975458df76010cb1c8e733f1714c4"/>
          </lrm_resource>
          <lrm_resource id="compute-2" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-2_last_0" operation_key="compute-2_monitor_0" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="19:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:7;19:0:7:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="2" rc-code="7" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="de926b10e9b9a24ab1965a7526c6ed7a" op-force-restart="  port server  " op-restart-digest="de926b10e9b9a24ab1965a7526c6ed7a"/>
          </lrm_resource>
          <lrm_resource id="compute-3" type="remote" class="ocf" provider="pacemaker">
            <lrm_rsc_op id="compute-3_last_0" operation_key="compute-3_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="32:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;32:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="4" rc-code="0" op-status="0" interval="0" last-rc-change="1795619080" exec-time="0" queue-time="0" op-digest="9cbcc33f939754d58095e01c39951c94" op-force-restart="  port server  " op-restart-digest="9cbcc33f939754d58095e01c39951c94"/>
            <lrm_rsc_op id="compute-3_monitor_3000" operation_key="compute-3_monitor_3000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="21:1:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;21:1:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="5" rc-code="0" op-status="0" interval="3000" last-rc-change="1795619081" exec-time="0" queue-time="0" op-digest="0d3b09eda034469db4f25b023b4c7a0b"/>
          </lrm_resource>
          <lrm_resource id="nova-evacuate" type="nova-evacuate" class="ocf" provider="openstack">
            <lrm_rsc_op id="nova-evacuate_last_0" operation_key="nova-evacuate_start_0" operation="start" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="38:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;38:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="24" rc-code="0" op-status="0" interval="0" last-rc-change="1795619081" exec-time="36" queue-time="0" op-digest="dadd4bcce186b0a1d9a2c2604e23d40e" op-secure-params="  password  " op-secure-digest="0d4e4ac0264e7184c3a2c4aaa7c3ee40"/>
            <lrm_rsc_op id="nova-evacuate_monitor_10000" operation_key="nova-evacuate_monitor_10000" operation="monitor" crm-debug-origin="do_update_resource" crm_feature_set="3.16.1" transition-key="39:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" transition-magic="0:0;39:0:0:0b109c8a-4ca0-4cd4-9108-fe693824198d" exit-reason="" on_node="ctl3" call-id="25" rc-code="0" op-status="0" interval="10000" last-rc-change="1795619081" exec-time="13" queue-time="0" op-digest="47b8177f9c8695b2c1542c156508bf0a" op-secure-params="  password  " op-secure-digest="c09c2d6dcfc462cde8395510b83587cd"/>
          </lrm_resource>
        </lrm_resources>
      </lrm>
      <transient_attributes id="3">
        <instance_attributes id="status-3">
          <nvpair id="status-3-.feature-set" name="#feature-set" value="3.16.1"/>
        </instance_attributes>
      </transient_attributes>
    </node_state>
    <node_state remote_node="true" id="compute-3" uname="compute-3" in_ccm="true" crm-debug-origin="peer_update_callback" node_fenced="0"/>
    <node_state remote_node="true" id="compute-1" uname="compute-1" in_ccm="true" crm-debug-origin="remote_node_up" node_fenced="0"/>
    <node_state remote_node="true" id="compute-2" uname="compute-2" in_ccm="true" crm-debug-origin="remote_node_up" node_fenced="0"/>
  </status>
</cib>
