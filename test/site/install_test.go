package site

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/older"
)

func startCloud(s *site) {
	s.newCloud()
	s.runOnAll(s.novaHosts, "apt install nova-compute; systemctl is-active nova-compute")
}

func buildCluster(s *site) {
	startControllers(s)
	s.runOnAll(computes, s.manual.installRemote)
	for _, host := range computes {
		s.follow(forNode(host, s.manual.addRemoteNode))
	}
	s.awaitIdle(computes...)
}

// startControllers builds a cluster with all fence devices, and no remote node.
func startControllers(s *site) {
	s.runOnAll(controllers, s.manual.installCluster)
	s.follow(s.manual.configureCluster)
	s.runOnAll(controllers, s.adapt(s.manual.startCluster))
	s.must(s.WaitOnline(s.Context(), controllers...))
	if out := s.follow(s.manual.showCluster); !strings.Contains(out, "3 nodes configured") {
		s.Error("Debian's one-node cluster has left its node behind")
	}
	for _, node := range slices.Concat(controllers, computes) {
		s.follow(forNode(node, s.manual.addFenceDevice))
	}
}

// rpmCommand is the manual's alternative for other distributions.
var rpmCommand = regexp.MustCompile(`(?m)^dnf .*$`)

// buildPackages writes the packages and the collection to the directory that the machines see as /mnt.
func (s *site) buildPackages() {
	source := cmp.Or(s.packagesOf, ".")
	if *commit != "" {
		source = older.Source(s.T, *commit)
	}
	s.runLocally(`rm -f "$DIST"/*; cd "$SOURCE"`+"\n"+s.manual.build, "DIST="+s.Shared(), "SOURCE="+source)
}

func install(s *site) {
	s.buildPackages()
	s.runOnAll(controllers, rpmCommand.ReplaceAllString(s.manual.install, ""))
	s.runOnAll(controllers, withInput(lab.Password, s.manual.writePassword))
}

// printConfiguration prints the cluster's configuration, without the time of the last cleanup, and without the property
// set for records if that is empty.
const printConfiguration = `crm configure show | sed -E -z 's/ \\\n\s*last-lrm-refresh=[0-9]+//; s/property nova-evac:\n//'`

func setUp(s *site) {
	s.run("ctl1", printConfiguration+" >/root/before-setup")
	s.follow(s.manual.propose)
	s.run("ctl1", printConfiguration+" | diff /root/before-setup -")

	s.follow(s.manual.quickStart)
	s.run("ctl1", hasACLs+"; nova-evac check | grep -E '^warning +gate '") // no host has it yet
	s.expectNothingToSetUp()
}

func (s *site) expectNothingToSetUp() {
	s.Helper()
	if out := s.run("ctl1", "nova-evac setup --diff 2>&1 | grep -v ': note: .* is both'"); out != "nothing to do\n" {
		s.Errorf("setup proposes more changes:\n%s", out)
	}
}

// reinstall replaces the program under the running supervisor, as an upgrade does.
func reinstall(s *site) {
	s.run("ctl2", "apt install --reinstall ./nova-evac_*.deb ./nova-evac-common_*.deb")
	proposesRestart := func() bool {
		return strings.Contains(s.run("ctl2", "needrestart -b -l -r l"), "pacemaker.service")
	}
	if proposesRestart() {
		s.Error("needrestart proposes to restart Pacemaker")
	}
	s.run("ctl2", "mv /etc/needrestart/conf.d/nova-evac.conf /root/")
	if !proposesRestart() {
		s.Error("needrestart does not notice the old supervisor even without the exclusion, so this test proves nothing")
	}
	s.run("ctl2", "crm resource restart nova-evacuate-clone")
	s.awaitIdle(computes...)
	if proposesRestart() {
		s.Error("the old program still runs after the resource's restart")
	}
	s.run("ctl2", "mv /root/nova-evac.conf /etc/needrestart/conf.d/; "+cleanCheck)
}
