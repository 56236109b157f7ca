package site

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
)

// hasACLs succeeds on a controller whose cluster enforces ACLs.
const hasACLs = "crm_attribute --name enable-acl --query --quiet | grep -x true"

// expectACLs requires that root on a compute host can neither write a record nor read a resource's parameters.
func expectACLs(s *site) {
	const forge = `cibadmin --modify --allow-create --scope crm_config --xml-text '<crm_config>
		<cluster_property_set id="nova-evac"><nvpair id="nova-evac-host-forged" name="host-forged" value="x"/>
		</cluster_property_set></crm_config>'`
	const parameter = "/etc/nova-evac/password" // a value: the resources' history shows the names
	for _, host := range computes {
		tools := "PATH=$PATH:/opt/nova-evac/tools; " // under Kolla
		if out, err := s.try(host, tools+forge); err == nil || !strings.Contains(out+err.Error(), "Permission denied") {
			s.Errorf("%s was not denied to write a record: %v\n%s", host, err, out)
		}
		if cib := s.run(host, tools+"cibadmin --query"); strings.Contains(cib, parameter) {
			s.Errorf("%s reads the supervisors' parameters:\n%s", host, cib)
		}
	}
	s.run("ctl1", "cibadmin --query | grep "+parameter)
	s.run("ctl1", hasACLs+"; nova-evac check | grep -E '^fine +acls .* 3 hosts'")
}

func (s *site) expectNoACLs() {
	s.Helper()
	if out, err := s.try("ctl1", "cibadmin --query --scope configuration | grep -E 'enable-acl|<acl'"); err == nil {
		s.Errorf("the cluster has got ACLs:\n%s", out)
	}
}

// rebootUnannounced reboots a host without a maintenance, so that it has to park itself, and to pass its gate.
func rebootUnannounced(s *site) {
	const host = "compute-2"
	s.setBootDelay(untilFenced, host)
	s.expectNoEvacuation(func() {
		s.shutDownAll([]string{host}, "reboot")
		s.awaitParked(host)
		s.awaitBoot(host)
		s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
		s.awaitService(host)
	})
	s.run(host, "journalctl --boot -1 --unit pacemaker_remote --unit nova-evac-depart | grep ': parked$'")
	s.expectNothingLeftOfParking()
}

// maintainHost follows the manual's procedure for working on a machine.
func maintainHost(s *site) {
	const host = "compute-3"
	s.expectNoEvacuation(func() {
		s.follow(forNode(host, s.manual.beforePatching))
		s.shutDownAll([]string{host}, "reboot")
		s.awaitBoot(host)
		s.awaitScript("pacemaker_remote to listen", host, "ss --no-header --listening --tcp sport = :3121 | grep .")
		s.follow(forNode(host, s.manual.afterPatching))
		s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
		s.awaitService(host)
	})
	s.expectNothingLeftOfParking()
	s.expectMonitorsOn()
}

// failHealthProbe sets the attribute of a probe to red, as the probe would. The ACLs keep it out of the CIB.
func failHealthProbe(s *site) {
	const host = "compute-3"
	s.run("ctl1", `cibadmin --create --scope resources --xml-text '
		<primitive id="disks" class="ocf" provider="pacemaker" type="Dummy">
		<instance_attributes id="disks-1"><nvpair id="disks-2" name="name" value="#health-disks"/></instance_attributes>
		<meta_attributes id="disks-3"><nvpair id="disks-4" name="target-role" value="Stopped"/></meta_attributes>
		</primitive>'`)
	s.run(host, "attrd_updater --name '#health-disks' --update red")
	s.awaitRecord(host, "to be unhealthy", func(h status.Host) bool { return h.Cause == status.Unhealthy })
	s.run("ctl1", `! cibadmin --query --scope status | grep '#health-disks'`)
	s.run(host, "attrd_updater --name '#health-disks' --update green")
	s.run("ctl1", "crm_resource --delete --resource disks --resource-type primitive")
	s.awaitService(host)
}
