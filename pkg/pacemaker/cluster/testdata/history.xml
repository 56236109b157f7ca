<pacemaker-result api-version="2.25" request="stonith_admin --history * --output-as=xml">
  <list name="fencing history" count="4">
    <fence_event action="reboot" target="compute-1" client="pacemaker-controld.80" origin="ctl2" status="success" delegate="ctl1" completed="2026-11-23 21:37:09Z"/>
    <fence_event action="off" target="compute-2" client="stonith_admin.812" origin="ctl1" status="success" delegate="ctl3" completed="2026-11-23 22:37:10.250000 +01:00"/>
    <fence_event action="reboot" target="compute-3" client="pacemaker-controld.80" origin="ctl2" status="failed" exit-reason="No data available" completed="2026-11-23 21:38:00Z"/>
    <fence_event action="on" target="compute-2" client="stonith_admin.900" origin="ctl1" status="success" delegate="ctl3" completed="2026-11-23 21:38:10Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>
