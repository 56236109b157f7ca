package site

import (
	"regexp"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const (
	gatePackages = "./nova-evac-compute_*.deb ./nova-evac-common_*.deb"
	// noHang ends a command that waits for the gate, which itself has no time limit.
	noHang = "timeout 3m "
)

func installGate(s *site) {
	s.runOnAll(computes, noHang+s.manual.installGate+`
		systemctl show --property ExecStartPre nova-compute | grep 'nova-evac gate'
		systemd-analyze verify --man=no nova-compute.service
		systemctl is-active nova-compute`)
	// A power cut right after this message hangs Pacemaker 3.0.0's controller. That is a known problem until the
	// supervisors have read the announcement, which they do at their start, and then every five minutes.
	s.runOnAll(computes, "systemctl start nova-evac-announce-gate.service")
	s.run("ctl1", "crm_resource --restart --resource nova-evacuate-clone; nova-evac status --wait-protected 5m")
	s.expectMonitorsOn()
	s.follow(s.manual.verify)
}

// earlyBoot powers a fenced host on while its instances are still being rebuilt. In the boot before, its gate was open.
func earlyBoot(s *site) {
	const host = "compute-3"
	hangRebuilds := func(hang bool) {
		for _, destination := range computes[:2] {
			s.must(s.cloud.ChangeHost(s.Context(), destination, novasim.HostChange{Hang: &hang}))
		}
	}
	s.run("ctl1", "crm_resource --resource nova-evacuate --set-parameter refence --parameter-value no")
	s.awaitIdle(computes...)
	hangRebuilds(true)
	s.run("ctl1", "stonith_admin --fence "+host)
	s.awaitRecord(host, "to be evacuating", func(h status.Host) bool { return h.Phase == record.Evacuating })
	s.must(s.Power(s.Context(), "on", host))

	// The gate has to stay closed before the cluster connects to the host, and after it.
	s.awaitScript("the gate to run", host, "pgrep --full --exact '/usr/sbin/nova-evac gate'")
	s.must(s.WaitOnline(s.Context(), host))
	s.awaitScript("the gate to name the way past it", host, "journalctl --boot --unit nova-compute | grep 'nova-evac admit'")
	s.Log(s.run(host, "journalctl --boot --unit nova-compute --output cat"), s.run("ctl1", "nova-evac status"))
	if h := s.host(host); h.Compute != "stopped" {
		s.Fatalf("nova-compute has started during the evacuation: %+v", h)
	}

	hangRebuilds(false)
	s.awaitInstances()
	s.awaitService(host)
	s.run("ctl1", "crm_resource --resource nova-evacuate --delete-parameter refence")
	s.awaitIdle(computes...)
}

// reinstallBehindGate restarts nova-compute from dpkg while the host cannot query the cluster. The gate of compute-2
// has opened in this boot. That of compute-1 has never run: it was installed after nova-compute had started.
func reinstallBehindGate(s *site) {
	hosts := computes[:2]
	// Otherwise any transition of the cluster could reconnect the hosts, and release dpkg.
	s.run("ctl1", "crm --wait resource stop compute-1 compute-2")
	s.runOnAll(hosts, noHang+"apt install --reinstall pacemaker-remote\n"+
		noHang+"apt install --reinstall nova-compute\n"+
		"systemctl is-active nova-compute")
	s.run("ctl1", "crm resource start compute-1 compute-2")
	s.awaitService(hosts...)
}

// bootOutsideCluster reboots a host that the cluster is not connected to, and follows the advice in its journal.
func bootOutsideCluster(s *site) {
	const journal = "journalctl --boot --unit nova-compute --output cat"
	s.run("ctl1", "crm --wait resource stop "+newHost)
	s.run(newHost, runDetached+"systemctl reboot")
	s.awaitHost(newHost, "to shut down", func(h novasim.HostState) bool { return h.Compute == "stopped" })
	s.awaitScript("the gate to wait", newHost, journal+" | grep 'nova-compute waits'")
	advice := s.run(newHost, journal)
	s.Log(advice)
	override := regexp.MustCompile(`run '(nova-evac gate [^']+)' here`).FindStringSubmatch(advice)
	if override == nil || s.host(newHost).Compute != "stopped" {
		s.Fatal("the gate names no command that opens it, or has not kept nova-compute from starting")
	}
	s.run(newHost, noHang+override[1])
	s.awaitHost(newHost, "to be in service", inService)
	s.run("ctl1", "crm resource start "+newHost)
	s.awaitService(newHost)
}
