<cluster_property_set id="nova-evac">
  <nvpair id="nova-evac-host-compute-1" name="host-compute-1" value="2"/>
  <nvpair id="nova-evac-host-compute-2" name="host-compute-2" value="it's &quot;a&quot; &lt;b&gt; &amp; 100%"/>
</cluster_property_set>
