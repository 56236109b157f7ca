package site

import (
	"strings"

	"github.com/nova-evac/nova-evac/pkg/status"
)

// addHost installs nova-compute, the remote daemon and the gate in one run of apt, on a host that no cluster knows.
func addHost(s *site) {
	s.run(newHost, noHang+"apt install nova-compute pacemaker-remote "+gatePackages)
	s.follow(forNode(newHost, s.manual.addFenceDevice))
	s.run(newHost, s.manual.installRemote)
	s.follow(forNode(newHost, s.manual.addRemoteNode))
	s.awaitHost(newHost, "to be in service", inService)
	s.awaitIdle(newHost)
	s.awaitRecord(newHost, "to be reported", func(h status.Host) bool { return h.Phase == "unprotected" })

	s.follow(s.manual.protectHost)
	// The gate's first announcement has preceded the cluster's connection. Its timer repeats it only after five minutes.
	s.run(newHost, "systemctl start nova-evac-announce-gate.service")
	s.run("ctl1", `cibadmin --query --xpath "//fencing-level[@target='compute-4'][@devices='ipmi-compute-4,fence-nova']"
		`+cleanCheck)
	s.awaitService(newHost)
	s.expectNothingToSetUp()
}

func removeHost(s *site) {
	s.follow(s.manual.disconnectHost)
	s.run(newHost, s.manual.stopServices)
	s.newCloud() // novasim cannot delete a service
	s.follow(s.manual.cleanUpHost)
	if out := s.run("ctl1", "cibadmin --query --scope configuration; crm_mon -1r"); strings.Contains(out, newHost) {
		s.Errorf("the cluster still knows %s:\n%s", newHost, out)
	}
	s.expectNothingToSetUp()
}
