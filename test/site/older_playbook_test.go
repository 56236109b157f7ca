package site

import (
	"os"
	"strings"
	"testing"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/older"
)

// withoutPreflight is release 0.5.0.
const withoutPreflight = "46066508"

// TestUpgradeByPlaybook upgrades from the previous release, on Pacemaker 2.1.5.
func TestUpgradeByPlaybook(t *testing.T) {
	upgradeByPlaybook(t, "bookworm", older.Previous, step{"patch with migration", patchWithMigration, nil})
}

// TestUpgradeSkipsARelease upgrades from the release before that, on Pacemaker 3.
func TestUpgradeSkipsARelease(t *testing.T) {
	upgradeByPlaybook(t, "", older.BeforePrevious, step{"a compute host is reinstalled", reinstallHost, nil})
}

// upgradeByPlaybook upgrades a site that an older playbook has built, with the inventory of that release's manual.
func upgradeByPlaybook(t *testing.T, suite, release string, last step) {
	runStepsAt(bootImage(t, lab.Options{Suite: suite, Deploy: true}), []step{
		{"the older collection", func(s *site) { s.installOlderCollection(release) }, nil},
		{"its installation", func(s *site) { s.playbook("install") }, nil},
		{"the upgrade", upgradeDespiteBlockedMonitor, nil},
		{"power cut", powerCut, []string{"compute-2"}},
		last,
	})
}

// TestCorrectedInventory repairs the cluster that an older playbook has left with corosync on loopback.
func TestCorrectedInventory(t *testing.T) {
	const byName = " --extra-vars 'nova_evac_address={{inventory_hostname}}'"
	runStepsAt(bootImage(t, lab.Options{Deploy: true}), []step{
		{"the older collection", func(s *site) { s.installOlderCollection(withoutPreflight) }, nil},
		{"no cluster forms", func(s *site) {
			s.runOnAll(controllers, `sed -i "s/.* $(hostname)$/127.0.1.1 $(hostname)/" /etc/hosts`)
			s.expectFailure("install --extra-vars nova_evac_timeout=20"+byName, "Bring the nodes back")
		}, nil},
		{"the preflight says why", func(s *site) {
			s.upgradeCollection()
			s.expectProblems("preflight"+byName, "ctl1: .*loopback", "ctl2: .*loopback", "ctl3: .*loopback")
		}, nil},
		{"install", installByPlaybook, nil},
	})
}

func (s *site) installOlderCollection(release string) {
	startCloud(s)
	source := older.Source(s.T, release)
	page, err := os.ReadFile(source + "/docs/ansible.md")
	s.must(err)
	s.makePackages(source)
	s.installCollection(codeBlocks(string(page))[0])
	s.setVariable("nova_evac_dist", "/mnt")
}

func (s *site) upgradeCollection() {
	s.makePackages(".")
	s.run(deployer, s.manual.installCollection)
}

// upgradeDespiteBlockedMonitor: a check that would stop a new installation only warns.
func upgradeDespiteBlockedMonitor(s *site) {
	s.upgradeCollection()
	s.runLocally("test/lab/network.sh block-monitor compute-3")
	summary := summaryOf(s.playbook("install"))
	s.Log(summary)
	if !strings.Contains(summary, "WARNING: compute-3: TCP port 3122") {
		s.Error("it does not warn of the blocked port")
	}
	s.must(s.Reconnect(s.Context(), "compute-3"))
	s.expectRecommended()
	s.expectMonitorsOn()
}
