<rsc_location id="nova-evac-off-compute-1" rsc="compute-1">
  <rule id="nova-evac-off-compute-1-rule" score="-INFINITY">
    <expression id="nova-evac-off-compute-1-everywhere" attribute="#uname" operation="defined"/>
  </rule>
</rsc_location>
