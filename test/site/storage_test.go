package site

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

const (
	// instancesPath is where each machine of the lab mounts the storage that all share.
	instancesPath = "/srv/nova/instances"
	gateMounts    = "/etc/nova-evac/gate-mounts"
	// lineToAdd is what the preflight prints for that storage.
	lineToAdd = "nova_evac_shared_disks: shared-directory"
	// falseDeclaration matches its line while compute-3 lacks the mount.
	falseDeclaration = "nova_evac_shared_disks: shared-directory is declared falsely.*: compute-1, compute-2 share " +
		"the directory " + instancesPath + "; compute-3 has the directory " + instancesPath + " alone"
)

// withDeclaration returns an example inventory to which its reader has added the preflight's line.
func withDeclaration(example string) string {
	return strings.Replace(example, "  # vars:\n  #   nova_evac_shared_disks: NAME", "  vars:\n    "+lineToAdd, 1)
}

// whileUnmounted takes the shared storage from compute-3 for a while. A container sees that only once it is restarted.
func (s *site) whileUnmounted(during func()) {
	const restart = "; if systemctl --quiet is-active " + computeUnit + "; then systemctl restart " + computeUnit + "; fi"
	s.run("compute-3", "umount "+instancesPath+restart)
	during()
	s.run("compute-3", "mount "+instancesPath+restart)
	s.run("compute-1", `test -z "$(ls -A `+instancesPath+`)"`) // no probe file is left
}

// installUndeclared: the instances on that storage would wait for their hosts.
func installUndeclared(s *site) {
	summary := summaryOf(s.playbook("install --extra-vars nova_evac_shared_disks="))
	s.Log(summary)
	if !strings.Contains(summary, "undeclared disks are not evacuated") || !strings.Contains(summary, lineToAdd) {
		s.Error("the summary lacks the line to add")
	}
	s.expectDisksNotChosen()
}

// expectDisksNotChosen: an explicit local_disks would end the warnings, so no playbook may write one unasked.
func (s *site) expectDisksNotChosen() {
	s.Helper()
	if strings.Contains(s.run("ctl1", "cibadmin --query --scope resources"), `name="local_disks"`) {
		s.Error("the playbook has set local_disks")
	}
}

// bootWithoutMount: the host keeps its power and its instances, and an operator is told. Meanwhile the playbook must not
// take the missing mount for a change of the storage.
func bootWithoutMount(s *site) {
	const host = "compute-3"
	s.runOnAll(computes, "grep ' "+instancesPath+"$' "+gateMounts)
	s.run(host, "sed -i s/nofail/noauto/ /etc/fstab")
	s.expectNoEvacuation(func() {
		s.shutDownAll([]string{host}, "reboot")
		s.awaitBoot(host)
		isExplained := func(h status.Host) bool { return strings.Contains(h.WaitingFor, instancesPath+" is not mounted") }
		s.awaitRecord(host, "to wait for its mount", isExplained)
		s.Log(s.run(host, "journalctl --boot --output cat | grep 'nova-evac gate: .*not mounted'"))

		summary := summaryOf(s.playbook("preflight"))
		s.Log(summary)
		if !strings.Contains(summary, "WARNING: "+host+": "+instancesPath+" is not mounted") {
			s.Error("the preflight does not warn of the missing mount")
		}
		s.awaitRecord(host, "to ask for an operator", func(h status.Host) bool {
			return isExplained(h) && h.Urgency == record.ActionRequired
		})
		s.Log(s.run("ctl1", "nova-evac status; nova-evac check | grep 'because "+instancesPath+"'"))
		if h := s.host(host); h.Compute == "running" {
			s.Fatalf("nova-compute has started without its mount: %+v", h)
		}

		s.run(host, "sed -i s/noauto/nofail/ /etc/fstab; mount "+instancesPath)
		s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
		s.awaitService(host)
	})
}
