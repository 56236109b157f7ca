package site

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// plainHost is the one remote node of TestHyperconvergedBadDays, and lateMember the controller that boots slowly.
const plainHost, lateMember = "compute-1", "ctl3"

// TestHyperconvergedBadDays restarts the cluster of three controllers that also compute, beside a plain compute host.
func TestHyperconvergedBadDays(t *testing.T) {
	booted := bootImage(t, lab.Options{Deploy: true})
	booted.novaHosts = append(slices.Clone(controllers), plainHost)
	runStepsAt(booted, []step{
		{"install", installWithOnePlainHost, nil},
		{"all restart corosync during a maintenance", duringMaintenance(restartCorosync), nil},
		{"all boot during a maintenance", duringMaintenance(resetControllers), nil},
		{"Pacemaker stops on a member", stopPacemakerOnMember, nil},
		{"no supervisor can start", banSupervisors, nil},
		{"a late member is powered on without Nova", lateMemberIsPoweredOn, []string{lateMember}},
		{"a late member with a veto is admitted without Nova", lateMemberIsAdmitted, []string{lateMember}},
	})
}

func installWithOnePlainHost(s *site) {
	startCloud(s)
	installCollectionWithPackages(s)
	s.editInventory(func(line string) bool {
		return strings.Contains(line, "compute-2:") || strings.Contains(line, "compute-3:")
	}, "")
	s.editInventory(func(line string) bool { return line == "monitoring:" }, "    ctl1:\n    ctl2:\n    ctl3:\nmonitoring:")
	s.playbook("install")
	s.awaitAllProtected()
}

func (s *site) awaitAllProtected() {
	s.Helper()
	s.run("ctl1", "nova-evac status --wait-protected 8m")
	s.awaitInstances()
}

// duringMaintenance returns a step in which the whole cluster starts anew while the plain host is parked.
func duringMaintenance(restart func(*site)) func(*site) {
	return func(s *site) {
		s.run("ctl1", "nova-evac maintenance --reason updates "+plainHost)
		restart(s)
		s.awaitIdle()
		s.run("ctl1", "nova-evac status --wait-protected 8m "+strings.Join(controllers, " "))
		s.run("ctl1", "nova-evac maintenance --end "+plainHost)
		s.awaitAllProtected()
	}
}

func restartCorosync(s *site) { s.runOnAll(controllers, "systemctl restart corosync") }

func resetControllers(s *site) {
	s.switchPower("off", controllers...)
	s.switchPower("on", controllers...)
	s.awaitBoot(controllers...)
}

func stopPacemakerOnMember(s *site) {
	s.run("ctl2", "systemctl stop pacemaker")
	s.awaitScript("status to name ctl2", "ctl1", "nova-evac status | grep 'Pacemaker has stopped on ctl2'")
	s.Log(s.run("ctl1", "nova-evac status"))
	s.run("ctl2", "systemctl start pacemaker")
	s.awaitAllProtected()
}

func banSupervisors(s *site) {
	s.run("ctl1", "crm configure location nowhere nova-evacuate-clone rule -inf: defined '#uname'")
	s.awaitIdle()
	said := s.run("ctl1", "nova-evac status || echo exit code $?")
	s.Log(said)
	if !strings.HasPrefix(said, "YOU HAVE TO ACT for all hosts.") || !strings.Contains(said, "exit code 1") {
		s.Error("status does not page")
	}
	s.awaitRecord(record.AllHosts, "to page", func(h status.Host) bool {
		return h.Cause == status.NoSupervisor && h.Urgency == record.ActionRequired
	})
	// Supervisors that an operator has stopped are no error of the command.
	s.run("ctl1", `crm resource stop nova-evacuate-clone; crm configure delete nowhere
		nova-evac status; crm resource start nova-evacuate-clone`)
	s.awaitAllProtected()
}

// blackoutWithoutNova starts the site with a late controller, and returns when the cluster has fenced that. Keystone and
// Nova fail until mend is called, as they would if their database waited for that controller.
func (s *site) blackoutWithoutNova() (mend func()) {
	s.awaitWithin(11*time.Minute, "the gate to be noted", func() error {
		_, err := s.try("ctl1", "cibadmin --query --scope crm_config | grep gated-members | grep "+lateMember)
		return err
	})
	s.awaitIdle()
	restore, err := s.SlowFirmware(lateMember, 10*time.Minute)
	s.must(err)
	defer func() { s.must(restore()) }()
	s.switchPower("off", controllers...)
	remotes := s.novaHosts[len(controllers):]
	s.switchPower("off", remotes...)
	mend = s.addFault(api.Fault{Match: api.Match{Path: "^/(v2.1|v3)"}, Status: 503})
	s.switchPower("on", remotes...)
	s.awaitBoot(remotes...)
	s.switchPower("on", controllers...)
	s.awaitListed(lateMember) // the cluster first waits for it
	s.awaitRecord(lateMember, "to be fenced", func(h status.Host) bool { return h.Gen > 0 })
	return mend
}

// recoverLateMember requires that the late controller joins with its gate closed, and only then lets Nova answer.
func (s *site) recoverLateMember(mend func()) {
	s.awaitBoot(lateMember)
	s.awaitScript("its gate to hold", lateMember, "journalctl --boot --unit '*nova?compute*' | grep 'instances have moved from'")
	s.Log(s.run("ctl1", "nova-evac status"))
	if h := s.host(lateMember); h.Compute == "running" {
		s.Errorf("nova-compute has started without a release: %+v", h)
	}
	s.expectNoEvacuation(func() {
		mend()
		s.awaitAllProtected()
	})
	if cuts := s.powerCuts()[lateMember] - s.cutsBefore[lateMember]; cuts != 1 {
		s.Errorf("%s was powered off %d times, not once", lateMember, cuts)
	}
}

func lateMemberIsPoweredOn(s *site) { s.recoverLateMember(s.blackoutWithoutNova()) }

func lateMemberIsAdmitted(s *site) {
	s.run("ctl1", "nova-evac maintenance --reason repair "+lateMember)
	mend := s.blackoutWithoutNova()
	s.awaitRecord(lateMember, "to stay off for longer than without a veto", func(h status.Host) bool {
		isPastPowerOn := time.Since(h.Since) > record.RepeatedFencingWindow+20*time.Second
		return isPastPowerOn && h.Reason == record.ReasonMaintenance && h.Power == "off"
	})
	s.Log(s.run("ctl1", "nova-evac status"))
	s.run("ctl1", "rm -f /root/admit.log; systemd-run sh -c 'nova-evac admit --yes "+lateMember+" >/root/admit.log 2>&1'")
	s.recoverLateMember(func() {
		mend()
		s.awaitScript("admit to end", "ctl1", "cat /root/admit.log; grep -q 'returned to service' /root/admit.log")
		s.Log(s.run("ctl1", "cat /root/admit.log; nova-evac maintenance --end "+lateMember))
	})
}
