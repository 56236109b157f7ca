package site

import "strings"

// Pacemaker 2.1.5 fences a host whose pacemaker_remote restarts, unless the host is parked.

func (s *site) expectPatchingHint(want bool) {
	s.Helper()
	findings := s.run("ctl1", "nova-evac check || :") // it may have other findings
	if strings.Contains(findings, "docs/patching.md") != want {
		s.Errorf("check should point to the page on patching: %v, but prints:\n%s", want, findings)
	}
}

// patchWithoutPackage follows the manual's procedure.
func patchWithoutPackage(s *site) {
	const host = withoutPackage
	s.expectPatchingHint(true)
	s.follow(forNode(host, s.manual.beforePatching))
	s.run(host, s.manual.patch)
	s.awaitScript("pacemaker_remote to listen", host, "ss --no-header --listening --tcp sport = :3121 | grep .")
	if out := s.follow(forNode(host, s.manual.afterPatching)); !strings.Contains(out, host+": the maintenance is over\n") {
		s.Errorf("the cluster is not connected to the host: %s", out)
	}
	s.awaitService(host)
}

// patchWithoutMaintenance shows that the hint is true, and that the host is monitored again after its maintenance. Only
// the site's sparing keeps the power on.
func patchWithoutMaintenance(s *site) {
	const host = withoutPackage
	const wasFenced = "stonith_admin --history " + host + ` --output-as xml | grep 'status="success"'`
	s.run("ctl1", "! "+wasFenced)
	s.expectNoEvacuation(func() {
		s.run(host, runDetached+"systemctl restart pacemaker_remote")
		s.awaitScript("Pacemaker to fence "+host, "ctl1", wasFenced)
		s.awaitConnection(host)
		s.awaitService(host)
	})
}
