<primitive id="ipmi-@NODE@" class="stonith" type="fence_ipmilan"
           description="IPMI fence device of @NODE@; nova-evac setup adds retries and failure handling">
  <instance_attributes id="ipmi-@NODE@-params">
    <nvpair id="ipmi-@NODE@-host" name="pcmk_host_list" value="@NODE@"/>
    <nvpair id="ipmi-@NODE@-ip" name="ip" value="@BMC@"/>
    <nvpair id="ipmi-@NODE@-ipport" name="ipport" value="623"/>
    <nvpair id="ipmi-@NODE@-lanplus" name="lanplus" value="1"/>
    <nvpair id="ipmi-@NODE@-username" name="username" value="fence"/>
    <nvpair id="ipmi-@NODE@-password" name="password_script" value="/etc/nova-evac/ipmi-password"/>
  </instance_attributes>
  <operations>
    <op id="ipmi-@NODE@-monitor" name="monitor" interval="60s" timeout="20s"/>
  </operations>
</primitive>
