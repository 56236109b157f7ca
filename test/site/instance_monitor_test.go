package site

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/status"
)

const monitorUnit = "nova-evac-instance-monitor"

// awaitMonitorFindings waits until check has one finding about the instance monitors for each of these beginnings.
func (s *site) awaitMonitorFindings(want ...string) {
	s.Helper()
	s.await(fmt.Sprintf("check to find %q", want), func() error {
		out, _ := s.try("ctl1", "nova-evac check --output json 2>/dev/null") // other findings decide its exit code
		var result struct {
			Findings []struct{ Severity, Check, About, Found string }
		}
		if err := json.Unmarshal([]byte(out), &result); err != nil {
			return fmt.Errorf("check printed %q: %w", out, err)
		}
		var got []string
		for _, f := range result.Findings {
			if f.Check == "instance-monitor" {
				got = append(got, f.Severity+" "+f.About+": "+f.Found)
			}
		}
		if !slices.EqualFunc(got, want, strings.HasPrefix) {
			return fmt.Errorf("it finds %q", got)
		}
		return nil
	})
}

// expectMonitorsOn requires a working monitor on each compute host, and none on the other controllers.
func (s *site) expectMonitorsOn() {
	s.Helper()
	s.awaitMonitorFindings(fmt.Sprintf("fine : The instance monitor reports libvirt's domains on %d hosts", len(s.novaHosts)))
	s.runOnAll(s.novaHosts, "systemctl is-enabled "+monitorUnit)
	s.expectNoMonitor(slices.DeleteFunc(slices.Clone(controllers), func(c string) bool { return slices.Contains(s.novaHosts, c) })...)
}

func (s *site) expectNoMonitor(nodes ...string) {
	s.Helper()
	s.runOnAll(nodes, `test ! -L /etc/systemd/system/multi-user.target.wants/`+monitorUnit+`.service
		test -z "$(ss --no-header --listening --tcp 'sport = :3122')"`)
}

func (s *site) monitorPID(host string) string {
	s.Helper()
	return s.run(host, "systemctl show --property MainPID --value "+monitorUnit)
}

// breakMonitors gives each compute host another fault. key is the path of the hosts' key.
func breakMonitors(key string) func(*site) {
	return func(s *site) {
		s.expectMonitorsOn()
		s.run("compute-1", "systemctl stop "+monitorUnit)
		s.run("compute-2", "cp -p "+key+" /root/authkey; seq 400 >"+key+"; systemctl restart "+monitorUnit)
		s.run("compute-3", "systemctl start libvirtd; systemctl kill --signal STOP libvirtd")
		s.awaitMonitorFindings("warning compute-1: The instance monitor does not run",
			"warning compute-2: The instance monitor has another key",
			"warning compute-3: The instance monitor gets no answer from libvirt")
		s.awaitWithin(5*time.Minute, "the supervisors to name the same faults", func() error {
			records, err := s.records()
			if err == nil && (records["compute-1"].Cause != status.NoMonitor || records["compute-3"].Cause != status.NoLibvirt) {
				err = fmt.Errorf("status lists %+v", records)
			}
			return err
		})
		s.run("compute-1", "systemctl start "+monitorUnit)
		s.run("compute-3", "systemctl kill --signal CONT libvirtd")

		// The unit outlasts a time without a key.
		s.run("compute-2", "rm "+key+"; systemctl restart "+monitorUnit)
		s.awaitScript("the monitor to miss its key", "compute-2", "journalctl --unit "+monitorUnit+" | grep 'authkey: no such file'")
		s.run("compute-2", "cp -p /root/authkey "+key)
		s.expectMonitorsOn()

		s.shutDownAll([]string{"compute-1"}, "reboot")
		s.awaitBoot("compute-1")
		s.awaitService(computes...)
		s.awaitInstances()
		s.expectMonitorsOn()
	}
}

// switchMonitors turns the monitors off by the inventory. A later run without that variable must leave them off. It
// then follows a parameter that was set by hand.
func switchMonitors(s *site) {
	s.playbook(`install --extra-vars '{"nova_evac_parameters": {"instance_monitor": false}}'`)
	s.expectNoMonitor(computes...)
	s.awaitMonitorFindings("hint")
	s.expectNoChange("install")
	s.applySetup("--set instance_monitor=on")
	s.playbook("install")
	s.expectMonitorsOn()
}

// reinstallMonitor: the package restarts a monitor that runs, and leaves one alone that an operator has disabled. The
// monitor reads Pacemaker's settings.
func reinstallMonitor(s *site) {
	const host = "compute-3"
	reinstall := noHang + "apt install --reinstall " + gatePackages
	s.run(host, `install -D -o hacluster -m 0400 /etc/pacemaker/authkey /etc/other/authkey
		echo PCMK_authkey_location=/etc/other/authkey >>/etc/default/pacemaker; mv /etc/pacemaker/authkey /root/`)
	before := s.monitorPID(host)
	s.run(host, "export NEEDRESTART_SUSPEND=1; "+reinstall)
	if s.monitorPID(host) == before {
		s.Error("the monitor still runs the old program")
	}
	s.expectMonitorsOn()

	s.run(host, "mv /root/authkey /etc/pacemaker/; sed -i '$d' /etc/default/pacemaker; systemctl disable --now "+monitorUnit)
	s.run(host, reinstall)
	s.expectNoMonitor(host)
	s.run(host, "systemctl enable --now "+monitorUnit)
	s.expectMonitorsOn()
}

// expectCalmFirstStart: no supervisor of a new, sound site has logged a doubt about disks, and no monitor a warning.
func expectCalmFirstStart(s *site) {
	doubt := regexp.MustCompile(`(?im)^.*(level=(warning|error).*(disk|monitor)|blank|wait for their (disks|host)).*$`)
	for _, node := range controllers {
		log := s.run(node, "cat /var/log/nova-evac.log")
		if found := doubt.FindAllString(log, -1); len(found) > 0 || !strings.Contains(log, "level=info") {
			s.Errorf("%s has logged %q in:\n%s", node, found, log)
		}
	}
	for _, host := range computes {
		log := s.run(host, "journalctl --output cat --unit "+monitorUnit)
		if strings.Contains(log, "level=warning") || !strings.Contains(log, "keeps its disks") {
			s.Errorf("the monitor of %s has logged:\n%s", host, log)
		}
	}
}

// restartBesideNewerFile: under its unit, a monitor knows its nova-compute after a stop and a start, although the
// configuration has been written again. Without that memory it needs a restart of nova-compute, and check says so.
func restartBesideNewerFile(s *site) {
	const host, forgetful = "compute-1", "compute-2"
	s.runOnAll([]string{host, forgetful}, "touch /etc/nova/*.conf; systemctl stop "+monitorUnit)
	s.run(forgetful, "rm "+monitor.MemoryDirectory+"/*")
	s.runOnAll([]string{host, forgetful}, "systemctl start "+monitorUnit)
	s.awaitMonitorFindings("warning restart-needed: The configuration is newer than nova-compute on compute-2.", "fine")
	s.run(forgetful, "systemctl restart nova-compute")
	s.awaitMonitorFindings("fine")
	s.awaitService(computes...)
}
