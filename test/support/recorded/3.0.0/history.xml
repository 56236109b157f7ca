<pacemaker-result api-version="2.38" request="stonith_admin --history * --verbose --output-as=xml">
  <list name="fencing history" count="4">
    <fence_event action="off" target="nobody" client="stonith_admin.1745" origin="ctl1" status="failed" completed="2026-11-25 12:02:14.177672Z"/>
    <fence_event action="on" target="compute-1" client="stonith_admin.1743" origin="ctl1" status="success" delegate="ctl3" completed="2026-11-25 12:02:14.145672Z"/>
    <fence_event action="off" target="compute-1" client="stonith_admin.1742" origin="ctl1" status="success" delegate="ctl3" completed="2026-11-25 12:02:13.973672Z"/>
    <fence_event action="off" target="ctl3" client="pacemaker-controld.78" origin="ctl1" status="success" delegate="ctl2" completed="2026-11-25 12:02:09.137672Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>
