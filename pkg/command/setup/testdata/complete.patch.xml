<diff format="2">
  <version>
    <source admin_epoch="0" epoch="7" num_updates="84"/>
    <target admin_epoch="0" epoch="8" num_updates="0"/>
  </version>
  <!-- notify the supervisors immediately of lost nodes and fencing; without this alert they poll every second -->
  <change operation="create" path="/cib/configuration" position="5">
    <alerts>
      <alert id="nova-evac-alert" path="/usr/sbin/nova-evac"/>
    </alerts>
  </change>
</diff>
