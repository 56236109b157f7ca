<pacemaker-result api-version="2.38" request="stonith_admin --history * --verbose --output-as=xml">
  <list name="fencing history" count="8">
    <fence_event action="off" target="compute-2" client="stonith_admin.786" origin="ctl1" status="success" delegate="a human" completed="2026-12-22 15:10:36.382789Z"/>
    <fence_event action="off" target="compute-2" client="stonith_admin.749" origin="ctl1" status="failed" delegate="ctl1" completed="2026-12-22 15:10:35.946789Z"/>
    <fence_event action="off" target="nobody" client="stonith_admin.744" origin="ctl1" status="failed" completed="2026-12-22 15:09:50.214789Z"/>
    <fence_event action="on" target="compute-1" client="stonith_admin.645" origin="ctl1" status="failed" delegate="ctl1" completed="2026-12-22 15:09:49.650789Z"/>
    <fence_event action="off" target="compute-1" client="pacemaker-controld.154" origin="ctl1" status="failed" exit-reason="Fence agent did not complete within 27s" delegate="ctl1" completed="2026-12-22 15:09:24.838789Z"/>
    <fence_event action="off" target="compute-1" client="pacemaker-controld.154" origin="ctl1" status="success" delegate="ctl1" completed="2026-12-22 15:07:24.326789Z"/>
    <fence_event action="off" target="compute-1" client="stonith_admin.586" origin="ctl1" status="success" delegate="ctl1" completed="2026-12-22 15:07:24.326789Z"/>
    <fence_event action="off" target="ctl3" client="pacemaker-controld.154" origin="ctl1" status="success" delegate="ctl1" completed="2026-12-22 15:05:25.874789Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>
