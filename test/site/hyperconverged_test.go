package site

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestHyperconverged runs the playbooks on three machines that are both controllers and compute hosts.
func TestHyperconverged(t *testing.T) {
	runHyperconverged(bootImage(t, lab.Options{Deploy: true}), step{"three bare machines", prepareHyperconverged, nil})
}

func prepareHyperconverged(s *site) {
	startCloud(s)
	s.makePackages(".")
	s.installCollection(example(s.T, "hyperconverged"))
}

// TestHyperconvergedUnderKolla does the same with Docker, which is Kolla's default, and without a cluster of Kolla's.
func TestHyperconvergedUnderKolla(t *testing.T) {
	runHyperconverged(bootForKolla(t), step{"three machines with Docker", func(s *site) {
		s.installCollectionForKolla("docker")
		s.editInventory(func(line string) bool { return strings.Contains(line, "compute-") }, "")
		s.editInventory(func(line string) bool { return line == "hacluster-remote:" }, "compute:\n  children: {hacluster: }")
		s.prepareKolla("docker", controllers)
		s.share("globals.yml", "setting: first")
		s.run(deployer, "cp globals.yml /etc/kolla/; "+plainKollaRun)
	}, nil})
}

func runHyperconverged(booted *site, prepare step) {
	booted.novaHosts = controllers
	runStepsAt(booted, []step{
		prepare,
		{"install", func(s *site) {
			s.registerAddresses()
			s.playbook("install")
			s.expectRecommended()
			s.expectMonitorsOn()
			s.run("ctl1", hasACLs+"; test ! -e /etc/nova-evac/new-cluster")
		}, nil},
		{"a second run", func(s *site) { s.expectNoChange("install") }, nil},
		{"patch", patchMember, nil},
		{"power cut", func(s *site) { s.recoverFromPowerCut("ctl2") }, []string{"ctl2"}},
		{"a member returns without its BMC", memberReturnsWithoutBMC, []string{"ctl2"}},
		{"uninstall", func(s *site) {
			s.playbook("uninstall")
			s.expectNothingInstalled()
		}, nil},
	})
}

// registerAddresses gives Nova the controllers' addresses, as a real nova-compute does. A supervisor reads them once.
func (s *site) registerAddresses() {
	for n, host := range controllers {
		s.must(s.cloud.ChangeHost(s.Context(), host, novasim.HostChange{Address: fmt.Sprint(s.Network(), ".", 11+n)}))
	}
}

// installCollectionForMixedSite puts the controllers that compute in both groups.
func installCollectionForMixedSite(s *site) {
	installCollectionWithPackages(s)
	s.editInventory(func(line string) bool { return line == "monitoring:" }, "    ctl1:\n    ctl2:\nmonitoring:")
}

func patchBothKinds(s *site) {
	boots := s.bootTimes()
	s.expectNoEvacuation(func() { s.playbook(patchInPlace+" --limit ctl1,compute-2", s.expectDownAtMost(1)) })
	s.must(s.allRun())
	s.expectRebooted(boots, "ctl1", "compute-2")
}

// patchMember reboots the controller that otherwise runs the playbooks' commands.
func patchMember(s *site) {
	const host = "ctl1"
	said := s.run(host, "nova-evac maintenance --reason repair ctl2 ctl3; nova-evac maintenance --end ctl2 ctl3")
	if !strings.Contains(said, "shut it down cleanly") || !strings.Contains(said, "quorum") {
		s.Errorf("maintenance says:\n%s", said)
	}
	s.share("checks.yml", "- ansible.builtin.shell: echo checked >>/root/checks")
	boots := s.bootTimes()
	s.expectNoEvacuation(func() {
		s.playbook(patchInPlace+" --limit "+host+" --extra-vars nova_evac_patch_checks=/mnt/checks.yml",
			s.expectDownAtMost(1))
	})
	s.must(s.allRun())
	s.expectRebooted(boots, host)
	s.run(host, "test $(wc -l </root/checks) = 2")
}

// memberReturnsWithoutBMC follows status: it confirms that the machine is off, and later presses its power button.
func memberReturnsWithoutBMC(s *site) {
	const host = "ctl2"
	s.recoverFrom(host, func() {
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, time.Hour))
		s.switchPower("off", host)
		operatorArrives := time.After(timing.GoneTime + 30*time.Second) // a host that had left would be marked as away
		s.awaitAdvice("stonith_admin --confirm=" + host)
		<-operatorArrives
		s.run("ctl1", "stonith_admin --confirm="+host)
		s.awaitAdvice("power it on manually")
		s.switchPower("on", host)
		s.awaitBoot(host)
		s.awaitHost(host, "to be in service", inService)
		s.must(s.BreakIPMI(s.Context(), host, lab.Silent, 0)) // until then, status lists it as unprotected
	})
}

func (s *site) awaitAdvice(advice string) {
	s.Helper()
	s.awaitWithin(6*time.Minute, "status to advise "+advice, func() error {
		said, _ := s.try("ctl1", "nova-evac status") // its exit code is no failure here
		if !strings.Contains(strings.Join(strings.Fields(said), " "), advice) {
			return errors.New(said)
		}
		return nil
	})
}

func (s *site) recoverFromPowerCut(host string) {
	s.recoverFrom(host, func() { s.switchPower("off", host) })
}

// recoverFrom requires that a failed host's instances run elsewhere, and that it returns to service unaided.
func (s *site) recoverFrom(host string, fail func()) {
	s.addInstances(batchOn(host))
	instances := slices.DeleteFunc(s.instances(), func(i instance) bool { return i.Host != host })
	before := s.evacuationRequests()
	fail()
	s.awaitWithin(5*time.Minute, "its return to service", func() error {
		if h := s.host(host); !inService(h) || len(h.Guests) > 0 {
			return fmt.Errorf("%+v", h)
		}
		return s.allRun()
	})
	s.awaitService(host)
	if sent := s.evacuationRequests() - before; sent != len(instances) {
		s.Errorf("%d evacuations for %d instances", sent, len(instances))
	}
}

type instance = novasim.InstanceState

func batchOn(host string) novasim.Batch { return novasim.Batch{Host: host, Count: 2} }
