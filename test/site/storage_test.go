package site

import (
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const (
	// instancesPath is where each machine of the lab mounts the storage that all share.
	instancesPath = "/srv/nova/instances"
	gateMounts    = "/etc/nova-evac/gate-mounts"
)

// shareStorage tells the simulated cloud what the machines have.
func (s *site) shareStorage() {
	s.Helper()
	state, err := s.cloud.State(s.Context())
	s.must(err)
	for _, h := range state.Hosts {
		s.must(s.cloud.ChangeHost(s.Context(), h.Name, novasim.HostChange{Storage: "shared"}))
	}
}

// addDisk gives a host an instance whose disk is a file in the host's directory, where the monitors look for it.
func (s *site) addDisk(host string) {
	s.Helper()
	ids, err := s.cloud.AddInstances(s.Context(), novasim.Batch{Host: host, FromImage: true})
	s.must(err)
	s.run(host, "cd "+instancesPath+"; runuser -u nova -- install -D -m 0644 /dev/null "+ids[0]+"/disk")
}

// addSharedDisk gives a host an instance whose disk is on the shared storage.
func (s *site) addSharedDisk(host string) {
	s.Helper()
	s.shareStorage()
	s.addDisk(host)
}

// keepDisksLocal takes the shared storage from a host for good.
func (s *site) keepDisksLocal(host string) {
	s.Helper()
	s.run(host, ": >/etc/fstab; umount "+instancesPath+"; chown nova "+instancesPath)
	s.must(s.cloud.ChangeHost(s.Context(), host, novasim.HostChange{Storage: host}))
}

// awaitNewMark waits until a host's monitor has written its mark once more, as Nova's user, to the shared storage.
func (s *site) awaitNewMark(host string) {
	s.Helper()
	s.run(deployer, "touch /run/now") // a mark is renamed, which changes only its ctime
	s.awaitScript(host+" to write its mark", deployer,
		"find "+instancesPath+"/.nova-evac-marks -name '"+host+"@*' -user nova -cnewer /run/now | grep .")
}

// declareSharedDisks: the variable writes the aggregate, and a second run finds it complete.
func declareSharedDisks(s *site) {
	const install = "install --extra-vars nova_evac_shared_disks=shared-directory"
	if out := s.playbook(install); !changes.MatchString(out) {
		s.Errorf("the variable has changed nothing:\n%s", out)
	}
	s.expectNoChange(install)
}

// expectDisksNotChosen: an explicit local_disks would end the warnings, so no playbook may write one unasked.
func (s *site) expectDisksNotChosen() {
	s.Helper()
	if strings.Contains(s.run("ctl1", "cibadmin --query --scope resources"), `name="local_disks"`) {
		s.Error("the playbook has set local_disks")
	}
}

// bootWithoutMount: the monitors have noted the mount, so the gate waits for it. The host keeps its power and its
// instances, and an operator is told.
func bootWithoutMount(s *site) {
	const host = "compute-3"
	for _, name := range computes {
		s.awaitScript("the monitor to note the mount", name, "grep ' "+instancesPath+"$' "+gateMounts)
	}
	s.run(host, "sed -i s/nofail/noauto/ /etc/fstab")
	s.expectNoEvacuation(func() {
		s.shutDownAll([]string{host}, "reboot")
		s.awaitBoot(host)
		isExplained := func(h status.Host) bool { return strings.Contains(h.WaitingFor, instancesPath+" is not mounted") }
		s.awaitRecord(host, "to wait for its mount", isExplained)
		s.Log(s.run(host, "journalctl --boot --output cat | grep 'nova-evac gate: .*not mounted'"))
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
	s.awaitNewMark(host)
}
