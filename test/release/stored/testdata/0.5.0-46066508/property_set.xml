<cluster_property_set id="nova-evac">
        <nvpair id="nova-evac-host-compute-1" name="host-compute-1" value="phase=fenced gen=1 since=2027-01-05T09:17:07Z by=ctl1 id=do324i2zeftx updated=2027-01-05T09:17:18Z hold=operator reason=operator_hold urgency=deferred text_crc=3e5cf328 waiting_for=An operator has paused the evacuation (Zo%C3%AB&apos;s &apos;rack 7&apos; is 100% &lt;wet&gt;). It waits until an operator resumes it. Nothing to do; to continue: nova-evac resume compute-1"/>
        <nvpair id="nova-evac-host-compute-4" name="host-compute-4" value="phase=fenced gen=1 since=2027-01-05T09:17:19Z by=ctl1 id=do324nf7ryj6 updated=2027-01-05T09:17:21Z back=yes judged=1"/>
        <nvpair id="nova-evac-disarmed-compute-3" name="disarmed-compute-3" value="until=2027-01-05T11:17:23Z at=2027-01-05T09:17:23Z by=ctl1 reason=new fans &amp; 100% &lt;more&gt; air"/>
        <nvpair id="nova-evac-disarmed" name="disarmed" value="until=2027-01-05T10:17:25Z at=2027-01-05T09:17:25Z by=ctl1 reason=Zo%C3%AB&apos;s upgrade"/>
        <nvpair id="nova-evac-disarmed-compute-2" name="disarmed-compute-2" value="until=0001-01-01T00:00:00Z at=2027-01-05T09:17:26Z by=ctl1 park=yes reason=new disks"/>
      </cluster_property_set>
