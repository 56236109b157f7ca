<pacemaker-result api-version="2.25" request="stonith_admin --history * --verbose --output-as=xml">
  <list name="fencing history" count="6">
    <fence_event action="off" target="compute-2" client="stonith_admin.1762" origin="ctl1" status="success" delegate="a human" completed="2026-12-22 14:39:51Z"/>
    <fence_event action="off" target="compute-2" client="stonith_admin.1736" origin="ctl1" status="failed" delegate="ctl2" completed="2026-12-22 14:39:50Z"/>
    <fence_event action="on" target="compute-1" client="stonith_admin.1181" origin="ctl1" status="failed" delegate="ctl1" completed="2026-12-22 14:35:19Z"/>
    <fence_event action="off" target="compute-1" client="stonith_admin.948" origin="ctl2" status="success" delegate="a human" completed="2026-12-22 14:34:54Z"/>
    <fence_event action="off" target="compute-1" client="pacemaker-controld.132" origin="ctl1" status="failed" delegate="ctl1" completed="2026-12-22 14:34:47Z"/>
    <fence_event action="off" target="compute-1" client="pacemaker-controld.132" origin="ctl1" status="failed" delegate="ctl1" completed="2026-12-22 14:33:49Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>
