<pacemaker-result api-version="2.42" request="stonith_admin --history * --verbose --output-as=xml">
  <list name="fencing history" count="7">
    <fence_event action="off" target="compute-2" client="stonith_admin.655" origin="ctl1" status="success" delegate="a human" completed="2026-12-22 15:40:37.202789Z"/>
    <fence_event action="off" target="compute-2" client="stonith_admin.644" origin="ctl1" status="failed" delegate="ctl1" completed="2026-12-22 15:40:36.810789Z"/>
    <fence_event action="off" target="nobody" client="stonith_admin.640" origin="ctl1" status="failed" completed="2026-12-22 15:40:31.006789Z"/>
    <fence_event action="on" target="compute-1" client="stonith_admin.609" origin="ctl1" status="success" delegate="ctl3" completed="2026-12-22 15:40:30.238789Z"/>
    <fence_event action="off" target="compute-1" client="pacemaker-controld.137" origin="ctl1" status="success" delegate="ctl1" completed="2026-12-22 15:39:52.090789Z"/>
    <fence_event action="off" target="compute-1" client="stonith_admin.599" origin="ctl1" status="success" delegate="ctl1" completed="2026-12-22 15:39:52.090789Z"/>
    <fence_event action="off" target="ctl3" client="pacemaker-controld.137" origin="ctl1" status="success" delegate="ctl2" completed="2026-12-22 15:39:20.578789Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>
