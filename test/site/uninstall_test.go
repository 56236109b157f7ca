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

// removeFromCluster runs on a controller on which setup has never run.
func removeFromCluster(s *site) {
	if strings.Contains(s.manual.uninstall, "\n") {
		s.Errorf("the manual has more than one command: %s", s.manual.uninstall)
	}
	s.Log(s.run("ctl2", withInput("y", s.manual.uninstall)))
	const stays = "nova-evac-acl-|cluster-name|password_script" // the playbook's cluster and files have our name too
	configuration := s.run("ctl1", "cibadmin --query --scope configuration | grep -vE '"+stays+"'; crm_mon -1r")
	for _, leftover := range []string{"fence-nova", "fence-patience", "nova-evac", "stonith-action"} {
		if strings.Contains(configuration, leftover) {
			s.Errorf("%s remains:\n%s", leftover, configuration)
		}
	}
	s.run("ctl3", s.manual.uninstall+" | grep -x 'nothing to do'")
	s.awaitIdle(computes...)
}

func undo(s *site) {
	s.run("ctl1", printConfiguration+" >/root/before-setup")
	s.follow(s.manual.quickStart)
	s.follow("nova-evac setup --undo " + s.undoFiles()[0])
	s.run("ctl1", printConfiguration+" | diff /root/before-setup -")
	s.awaitIdle(computes...)
}

func purge(s *site) {
	s.run("ctl1", `mkdir -p /var/lib/prometheus/node-exporter
		systemctl is-active nova-evac-check.timer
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
