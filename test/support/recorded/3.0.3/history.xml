<pacemaker-result api-version="2.42" request="stonith_admin --history * --verbose --output-as=xml">
  <list name="fencing history" count="4">
    <fence_event action="off" target="nobody" client="stonith_admin.467" origin="ctl1" status="failed" completed="2026-12-18 16:37:55.618185Z"/>
    <fence_event action="on" target="compute-1" client="stonith_admin.462" origin="ctl1" status="success" delegate="ctl3" completed="2026-12-18 16:37:55.214185Z"/>
    <fence_event action="off" target="compute-1" client="stonith_admin.452" origin="ctl1" status="success" delegate="ctl1" completed="2026-12-18 16:37:52.486185Z"/>
    <fence_event action="off" target="ctl3" client="pacemaker-controld.85" origin="ctl1" status="success" delegate="ctl2" completed="2026-12-18 16:37:44.206185Z"/>
  </list>
  <status code="0" message="OK"/>
</pacemaker-result>
