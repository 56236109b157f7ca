<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="14" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="true"/>
        <nvpair id="cib-bootstrap-options-stonith-timeout" name="stonith-timeout" value="120s"/>
        <nvpair id="cib-bootstrap-options-stonith-action" name="stonith-action" value="reboot"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="ctl1"/>
      <node id="2" uname="ctl2"/>
      <node id="3" uname="ctl3"/>
    </nodes>
    <resources>
      <primitive id="ipmi-ctl1" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-ctl1-instance_attributes">
          <nvpair id="ipmi-ctl1-instance_attributes-ip" name="ip" value="ipmi-ctl1.example.org"/>
          <nvpair id="ipmi-ctl1-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="ipmi-ctl1-instance_attributes-password" name="password" value="hunter2"/>
          <nvpair id="ipmi-ctl1-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="ctl1:ctl1"/>
          <nvpair id="ipmi-ctl1-instance_attributes-username" name="username" value="fence"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-ctl1-monitor-interval-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-ctl2" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-ctl2-instance_attributes">
          <nvpair id="ipmi-ctl2-instance_attributes-ip" name="ip" value="ipmi-ctl2.example.org"/>
          <nvpair id="ipmi-ctl2-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="ipmi-ctl2-instance_attributes-password" name="password" value="hunter2"/>
          <nvpair id="ipmi-ctl2-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="ctl2:ctl2"/>
          <nvpair id="ipmi-ctl2-instance_attributes-username" name="username" value="fence"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-ctl2-monitor-interval-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-ctl3" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-ctl3-instance_attributes">
          <nvpair id="ipmi-ctl3-instance_attributes-ip" name="ip" value="ipmi-ctl3.example.org"/>
          <nvpair id="ipmi-ctl3-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="ipmi-ctl3-instance_attributes-password" name="password" value="hunter2"/>
          <nvpair id="ipmi-ctl3-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="ctl3:ctl3"/>
          <nvpair id="ipmi-ctl3-instance_attributes-username" name="username" value="fence"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-ctl3-monitor-interval-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-1" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-1-instance_attributes">
          <nvpair id="ipmi-compute-1-instance_attributes-ip" name="ip" value="ipmi-compute-1.example.org"/>
          <nvpair id="ipmi-compute-1-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="ipmi-compute-1-instance_attributes-password" name="password" value="hunter2"/>
          <nvpair id="ipmi-compute-1-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="compute-1:compute-1"/>
          <nvpair id="ipmi-compute-1-instance_attributes-username" name="username" value="fence"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-compute-1-monitor-interval-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-2" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-2-instance_attributes">
          <nvpair id="ipmi-compute-2-instance_attributes-ip" name="ip" value="ipmi-compute-2.example.org"/>
          <nvpair id="ipmi-compute-2-instance_attributes-lanplus" name="lanplus" value="1"/>
          <nvpair id="ipmi-compute-2-instance_attributes-password" name="password" value="hunter2"/>
          <nvpair id="ipmi-compute-2-instance_attributes-pcmk_host_map" name="pcmk_host_map" value="compute-2:compute-2"/>
          <nvpair id="ipmi-compute-2-instance_attributes-username" name="username" value="fence"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" id="ipmi-compute-2-monitor-interval-60s"/>
        </operations>
      </primitive>
      <primitive id="compute-1" class="ocf" type="remote" provider="pacemaker">
        <instance_attributes id="compute-1-instance_attributes">
          <nvpair id="compute-1-instance_attributes-reconnect_interval" name="reconnect_interval" value="60"/>
          <nvpair id="compute-1-instance_attributes-server" name="server" value="192.0.2.11"/>
        </instance_attributes>
        <operations>
          <op name="migrate_from" interval="0s" timeout="60s" id="compute-1-migrate_from-interval-0s"/>
          <op name="migrate_to" interval="0s" timeout="60s" id="compute-1-migrate_to-interval-0s"/>
          <op name="monitor" interval="20" id="compute-1-monitor-interval-20"/>
          <op name="reload" interval="0s" timeout="60s" id="compute-1-reload-interval-0s"/>
          <op name="reload-agent" interval="0s" timeout="60s" id="compute-1-reload-agent-interval-0s"/>
          <op name="start" interval="0s" timeout="60s" id="compute-1-start-interval-0s"/>
          <op name="stop" interval="0s" timeout="60s" id="compute-1-stop-interval-0s"/>
        </operations>
      </primitive>
      <primitive id="compute-2" class="ocf" type="remote" provider="pacemaker">
        <instance_attributes id="compute-2-instance_attributes">
          <nvpair id="compute-2-instance_attributes-reconnect_interval" name="reconnect_interval" value="60"/>
          <nvpair id="compute-2-instance_attributes-server" name="server" value="192.0.2.12"/>
        </instance_attributes>
        <operations>
          <op name="migrate_from" interval="0s" timeout="60s" id="compute-2-migrate_from-interval-0s"/>
          <op name="migrate_to" interval="0s" timeout="60s" id="compute-2-migrate_to-interval-0s"/>
          <op name="monitor" interval="20" id="compute-2-monitor-interval-20"/>
          <op name="reload" interval="0s" timeout="60s" id="compute-2-reload-interval-0s"/>
          <op name="reload-agent" interval="0s" timeout="60s" id="compute-2-reload-agent-interval-0s"/>
          <op name="start" interval="0s" timeout="60s" id="compute-2-start-interval-0s"/>
          <op name="stop" interval="0s" timeout="60s" id="compute-2-stop-interval-0s"/>
        </operations>
      </primitive>
    </resources>
    <constraints/>
    <fencing-topology>
      <fencing-level index="1" devices="ipmi-ctl1" target="ctl1" id="fl-ctl1-1"/>
      <fencing-level index="1" devices="ipmi-ctl2" target="ctl2" id="fl-ctl2-1"/>
      <fencing-level index="1" devices="ipmi-ctl3" target="ctl3" id="fl-ctl3-1"/>
      <fencing-level index="1" devices="ipmi-compute-1" target="compute-1" id="fl-compute-1-1"/>
      <fencing-level index="1" devices="ipmi-compute-2" target="compute-2" id="fl-compute-2-1"/>
    </fencing-topology>
  </configuration>
  <status/>
</cib>
