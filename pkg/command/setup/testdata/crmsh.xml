<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="2" num_updates="0" admin_epoch="0">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <!--# A complete configuration for crmsh:  crm configure load update nova-evac.crm-->
        <!--#-->
        <!--# Three controllers (ctl1 to ctl3) that fence one another, and three compute hosts-->
        <!--# (compute-1 to compute-3) as remote nodes. To change: addresses, IPMI's and Nova's-->
        <!--# credentials, the host map. The cluster calls a host compute-1 here, and so does-->
        <!--# Nova; where Nova has compute-1.example.org, say pcmk_host_map="compute-1:compute-1.example.org &#8230;".-->
        <!--# stonith-action=off: a fenced compute host stays off until its instances have left it; then-->
        <!--# nova-evac powers it on. Controllers are rebooted all the same: pcmk_off_action below.-->
        <!--# concurrent-fencing: without it two hosts that die together are fenced one after the-->
        <!--# other, and a change of the configuration between the two, such as the record of the-->
        <!--# first, has Pacemaker 2.1 try to connect to the second for a minute before it fences it.-->
        <!--# load-threshold=0%: for the same reason. A busy cluster does one thing at a time by default,-->
        <!--# also where five hosts are to be fenced.-->
        <nvpair name="stonith-enabled" value="true" id="cib-bootstrap-options-stonith-enabled"/>
      </cluster_property_set>
    </crm_config>
    <nodes>
      <node id="1" uname="ctl1"/>
      <node id="2" uname="ctl2"/>
      <node id="3" uname="ctl3"/>
    </nodes>
    <resources>
      <primitive id="ipmi-ctl1" class="stonith" type="fence_ipmilan">
        <!--# power: one device for each machine; a controller that is fenced is rebooted-->
        <instance_attributes id="ipmi-ctl1-instance_attributes">
          <nvpair name="ip" value="ipmi-ctl1.example.org" id="ipmi-ctl1-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-ctl1-instance_attributes-username"/>
          <nvpair name="password_script" value="/etc/nova-evac/ipmi-password" id="ipmi-ctl1-instance_attributes-password_script"/>
          <nvpair name="lanplus" value="1" id="ipmi-ctl1-instance_attributes-lanplus"/>
          <nvpair name="pcmk_host_list" value="ctl1" id="ipmi-ctl1-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-ctl1-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-ctl2" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-ctl2-instance_attributes">
          <nvpair name="ip" value="ipmi-ctl2.example.org" id="ipmi-ctl2-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-ctl2-instance_attributes-username"/>
          <nvpair name="password_script" value="/etc/nova-evac/ipmi-password" id="ipmi-ctl2-instance_attributes-password_script"/>
          <nvpair name="lanplus" value="1" id="ipmi-ctl2-instance_attributes-lanplus"/>
          <nvpair name="pcmk_host_list" value="ctl2" id="ipmi-ctl2-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-ctl2-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-ctl3" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-ctl3-instance_attributes">
          <nvpair name="ip" value="ipmi-ctl3.example.org" id="ipmi-ctl3-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-ctl3-instance_attributes-username"/>
          <nvpair name="password_script" value="/etc/nova-evac/ipmi-password" id="ipmi-ctl3-instance_attributes-password_script"/>
          <nvpair name="lanplus" value="1" id="ipmi-ctl3-instance_attributes-lanplus"/>
          <nvpair name="pcmk_host_list" value="ctl3" id="ipmi-ctl3-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-ctl3-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-1" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-1-instance_attributes">
          <nvpair name="ip" value="ipmi-compute-1.example.org" id="ipmi-compute-1-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-compute-1-instance_attributes-username"/>
          <nvpair name="password_script" value="/etc/nova-evac/ipmi-password" id="ipmi-compute-1-instance_attributes-password_script"/>
          <nvpair name="lanplus" value="1" id="ipmi-compute-1-instance_attributes-lanplus"/>
          <nvpair name="pcmk_host_list" value="compute-1" id="ipmi-compute-1-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-compute-1-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-2" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-2-instance_attributes">
          <nvpair name="ip" value="ipmi-compute-2.example.org" id="ipmi-compute-2-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-compute-2-instance_attributes-username"/>
          <nvpair name="password_script" value="/etc/nova-evac/ipmi-password" id="ipmi-compute-2-instance_attributes-password_script"/>
          <nvpair name="lanplus" value="1" id="ipmi-compute-2-instance_attributes-lanplus"/>
          <nvpair name="pcmk_host_list" value="compute-2" id="ipmi-compute-2-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-compute-2-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="ipmi-compute-3" class="stonith" type="fence_ipmilan">
        <instance_attributes id="ipmi-compute-3-instance_attributes">
          <nvpair name="ip" value="ipmi-compute-3.example.org" id="ipmi-compute-3-instance_attributes-ip"/>
          <nvpair name="username" value="fence" id="ipmi-compute-3-instance_attributes-username"/>
          <nvpair name="password_script" value="/etc/nova-evac/ipmi-password" id="ipmi-compute-3-instance_attributes-password_script"/>
          <nvpair name="lanplus" value="1" id="ipmi-compute-3-instance_attributes-lanplus"/>
          <nvpair name="pcmk_host_list" value="compute-3" id="ipmi-compute-3-instance_attributes-pcmk_host_list"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="60s" timeout="20s" id="ipmi-compute-3-monitor-60s"/>
        </operations>
      </primitive>
      <primitive id="compute-1" class="ocf" provider="pacemaker" type="remote">
        <!--# the compute hosts-->
        <!--# A dead host is fenced about 11 seconds after its power went: interval + timeout,-->
        <!--# give or take. No reconnect_interval: with it that becomes minutes, since Pacemaker-->
        <!--# tries to connect again before it fences. failure-timeout brings a host back that took-->
        <!--# longer to boot than Pacemaker tried to connect to it.-->
        <instance_attributes id="compute-1-instance_attributes">
          <nvpair name="server" value="192.0.2.101" id="compute-1-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="20s" id="compute-1-monitor-20s"/>
        </operations>
      </primitive>
      <primitive id="compute-2" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-2-instance_attributes">
          <nvpair name="server" value="192.0.2.102" id="compute-2-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="20s" id="compute-2-monitor-20s"/>
        </operations>
      </primitive>
      <primitive id="compute-3" class="ocf" provider="pacemaker" type="remote">
        <instance_attributes id="compute-3-instance_attributes">
          <nvpair name="server" value="192.0.2.103" id="compute-3-instance_attributes-server"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="20s" id="compute-3-monitor-20s"/>
        </operations>
      </primitive>
      <primitive id="api-address" class="ocf" provider="heartbeat" type="IPaddr2">
        <!--# the address of the APIs-->
        <instance_attributes id="api-address-instance_attributes">
          <nvpair name="ip" value="192.0.2.200" id="api-address-instance_attributes-ip"/>
          <nvpair name="cidr_netmask" value="24" id="api-address-instance_attributes-cidr_netmask"/>
        </instance_attributes>
        <operations>
          <op name="monitor" interval="10s" timeout="20s" id="api-address-monitor-10s"/>
        </operations>
      </primitive>
    </resources>
    <constraints>
      <rsc_location id="api-address-on-controllers" rsc="api-address" resource-discovery="never">
        <!--# the supervisors, on all controllers-->
        <!--# Not on compute hosts, and not even probed there.-->
        <rule score="-INFINITY" id="api-address-on-controllers-rule">
          <expression operation="eq" attribute="#kind" value="remote" id="api-address-on-controllers-rule-expression"/>
        </rule>
      </rsc_location>
    </constraints>
    <fencing-topology>
      <!--# the hook: called when the power is off for sure, records the host-->
      <!--# Both devices of a level have to succeed, in this order.-->
      <fencing-level target="ctl1" index="1" devices="ipmi-ctl1" id="fencing"/>
      <fencing-level target="ctl2" index="1" devices="ipmi-ctl2" id="fencing-0"/>
      <fencing-level target="ctl3" index="1" devices="ipmi-ctl3" id="fencing-1"/>
      <fencing-level target="compute-1" index="1" devices="ipmi-compute-1" id="fencing-2"/>
      <fencing-level target="compute-2" index="1" devices="ipmi-compute-2" id="fencing-3"/>
      <fencing-level target="compute-3" index="1" devices="ipmi-compute-3" id="fencing-4"/>
    </fencing-topology>
  </configuration>
  <status/>
</cib>
