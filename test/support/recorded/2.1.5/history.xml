<pacemaker-result api-version="2.25" request="stonith_admin --history * --verbose --output-as=xml">
  <list name="fencing history" count="4">
    <fence_event action="off" target="nobody" client="stonith_admin.1903" origin="ctl1" status="failed" completed="2026-11-25 11:58:25Z"/>
    <fence_event action="on" target="compute-1" client="stonith_admin.1899" origin="ctl1" status="success" delegate="ctl1" completed="2026-11-25 11:58:25Z"/>
    <fence_event action="off" target="compute-1" client="stonith_admin.1896" origin="ctl1" status="success" delegate="ctl1" completed="2026-11-25 11:58:25Z"/>
    <fence_event action="off" target="ctl3" client="pacemaker-controld.76" origin="ctl2" status="success" delegate="ctl1" completed="2026-11-25 11:58:21Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>
