package site

import (
	"slices"
	"strings"
)

func removeTooEarly(s *site) {
	out, err := s.try("ctl3", s.manual.purgeController)
	if err == nil || !strings.Contains(out, "Pacemaker still runs these resources on ctl3") {
		s.Fatalf("the removal was not refused: %v\n%s", err, out)
	}
	s.Log(out)
	s.run("ctl3", "dpkg --verify nova-evac nova-evac-common; nova-evac ocf monitor; "+cleanCheck)
}

// undoFiles returns the files that setup has saved, newest first.
func (s *site) undoFiles() []string {
	s.Helper()
	return strings.Fields(s.run("ctl1", "ls --reverse /var/lib/nova-evac/undo-setup-*.xml"))
}

// undo reverts three runs of setup: the first, and those for the host that was added and removed.
func undo(s *site) {
	for _, file := range s.undoFiles() {
		s.follow(strings.Replace(s.manual.undo, "/var/lib/nova-evac/undo-setup-….xml", file, 1))
	}
	s.run("ctl1", printConfiguration+" | diff /root/before-setup -")
	s.awaitIdle(computes...)
}

// unconfigure follows the steps for a manual configuration. setup creates one with the names of the examples.
func unconfigure(s *site) {
	s.follow(s.manual.quickStart)
	s.follow(s.manual.unconfigure)
	configuration := s.run("ctl1", printConfiguration)
	for _, leftover := range []string{"fence-nova", "fence-patience", "nova-evacuate", "nova-evac-alert", "stonith-action"} {
		if strings.Contains(configuration, leftover) {
			s.Errorf("%s remains:\n%s", leftover, configuration)
		}
	}
}

func purge(s *site) {
	s.run("ctl1", `mkdir -p /var/lib/prometheus/node-exporter
		systemctl enable --now nova-evac-check.timer
		echo 'nova_evac_check_findings 0' >/var/lib/prometheus/node-exporter/nova-evac.prom`)
	hosts := append(slices.Clone(computes), newHost)
	s.runOnAll(controllers, s.manual.purgeController)
	s.runOnAll(hosts, s.manual.purgeCompute+"\n"+noHang+"systemctl restart nova-compute")
	for _, node := range slices.Concat(controllers, hosts) {
		if out := s.run(node, `find /etc /usr /var/lib /var/log -name '*nova[-_]evac*' \
			-not -path /etc/nova-evac -not -path /var/lib/nova-evac`); out != "" {
			s.Errorf("left behind on %s:\n%s", node, out)
		}
	}
	s.awaitIdle(computes...)
	s.awaitInstances()
}
