package site

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// TestProtection has the ordinary days on which a host must not pass for protected, or take instances.
func TestProtection(t *testing.T) {
	runSteps(t, []step{
		{"a site", buildLargeSite, nil},
		{"a host crashes while another is in maintenance", crashBesideMaintenance, []string{"compute-2", "compute-3"}},
		{"a host is switched off with its guests", switchOffWithGuests, nil},
		{"a shutdown hangs", hangInShutdown, nil},
		{"the BMCs' password is wrong", rotateBMCPassword, nil},
		{"two BMCs are dead", killBMCs, nil},
	})
}

// recoveryTime cuts a host's power, and returns the time from its record until all instances run.
func (s *site) recoveryTime(host string) time.Duration {
	s.Helper()
	s.switchPower("off", host)
	s.awaitRecord(host, "to be fenced", func(h status.Host) bool { return h.Gen > 0 })
	records, err := s.records()
	s.must(err)
	s.awaitWithin(4*time.Minute, "all instances to run", s.allRun)
	var last time.Time
	for _, i := range s.instances() {
		if i.Up.After(last) {
			last = i.Up
		}
	}
	return last.Sub(records[host].Since).Round(time.Second)
}

// crashBesideMaintenance has a host fail just as a drained one, which the scheduler prefers, goes into maintenance. The
// times are only logged, since they depend on the machine. A pause would show as the reason of the record.
func crashBesideMaintenance(s *site) {
	const drained = "compute-1"
	s.migrateAll(drained, newHost)
	alone := s.recoveryTime("compute-2")
	s.awaitService("compute-2")
	s.migrateAll(drained, newHost)

	w := s.watch()
	s.follow(s.manual.beforePatching)
	if h := s.host(drained); h.Status != "disabled" || h.DisabledReason != nova.MaintenanceReason {
		s.Errorf("in its maintenance, the host is %+v", h)
	}
	beside := s.recoveryTime("compute-3")
	w.stop()
	s.Logf("from the record until all instances run: %v alone, and %v beside a maintenance", alone, beside)
	if strings.Contains(w.timeline, "The cluster has lost "+drained) {
		s.Error("the evacuation has paused for the host in maintenance")
	}
	if guests := s.host(drained).Guests; len(guests) > 0 {
		s.Errorf("%d instances were evacuated onto the host in maintenance", len(guests))
	}
	s.follow(s.manual.afterPatching)
	if h := s.host(drained); !inService(h) {
		s.Errorf("after its maintenance, the host is %+v", h)
	}
	s.awaitService(drained, "compute-3")
}

func switchOffWithGuests(s *site) {
	const host = "compute-1"
	s.addInstances(novasim.Batch{Host: host, Count: 3})
	defer s.watch().expectNoPage()
	guests := s.host(host).Guests
	warning, _, _ := strings.Cut(s.follow(s.manual.beforePatching), "you may switch it off")
	for _, id := range guests {
		if !strings.Contains(warning, id) {
			s.Errorf("the command has not named %s first", id)
		}
	}
	s.switchPower("off", host)
	s.awaitScript("status to count the guests", "ctl1",
		fmt.Sprintf("nova-evac status | grep 'Down: %d instances of %s'", len(guests), host))
	s.switchPower("on", host)
	s.awaitBoot(host)
	s.run("ctl1", "nova-evac arm "+host) // the supervisors have to enable it
	s.awaitWithin(5*time.Minute, "all instances to run", s.allRun)
	s.awaitService(host)
}

// hangInShutdown has a unit hang as an unmount does, while the network is up.
func hangInShutdown(s *site) {
	const host = withPackage
	// Only the unit's setting can be checked: a container may lack the capability to lower the score.
	s.run(host, `systemctl show --property OOMScoreAdjust pacemaker_remote | grep -x OOMScoreAdjust=-1000
		systemd-run --unit hangs --property After=network.target --property TimeoutStopSec=400 \
			--property 'ExecStop=/bin/sleep infinity' sleep infinity`)
	s.run(host, runDetached+"systemctl reboot")
	var page string
	s.awaitWithin(6*time.Minute, "a page", func() error {
		records, err := s.records()
		if page = records[host].WaitingFor; err == nil && !records[host].NeedsOperator(time.Now()) || page == "" {
			err = fmt.Errorf("status lists %+v", records)
		}
		return err
	})
	s.Log(page)
	for _, want := range []string{"Announced a reboot", "still responds", "console", "To wait", "host --fence"} {
		if !strings.Contains(page, want) {
			s.Errorf("the page lacks %q", want)
		}
	}
	s.awaitWithin(6*time.Minute, "all instances to run", s.allRun)
	s.awaitService(host)
}

// awaitUnfenceable waits until status names exactly these nodes, for their fence devices. It returns their entries.
func (s *site) awaitUnfenceable(nodes ...string) (records map[string]status.Host) {
	s.Helper()
	began := time.Now()
	s.awaitWithin(8*time.Minute, fmt.Sprintf("status to name %v", nodes), func() (err error) {
		records, err = s.records()
		isMissing := func(node string) bool { return records[node].Cause != status.Unfenceable }
		if err == nil && (len(records) != len(nodes) || slices.ContainsFunc(nodes, isMissing)) {
			err = fmt.Errorf("status lists %+v", records)
		}
		return err
	})
	s.Logf("after %v: %s", time.Since(began).Round(time.Second), s.run("ctl1", "nova-evac status"))
	return records
}

func rotateBMCPassword(s *site) {
	const script, wrong = "/etc/nova-evac/ipmi-password", "rotated-away"
	s.run("ctl1", "nova-evac status --wait-protected 5m")
	s.runOnAll(controllers, "cp -p "+script+" /root/; echo 'echo "+wrong+"' >"+script)
	page := s.awaitUnfenceable(record.AllHosts)[record.AllHosts]
	if !page.NeedsOperator(time.Now()) || !strings.Contains(page.WaitingFor, "Unable to obtain correct plug status") {
		s.Errorf("it does not page with the agent's error: %+v", page)
	}
	s.run("ctl1", `nova-evac check | grep -E '^broken +power .*cannot fence any'
		! grep `+wrong+` /var/log/nova-evac.log`)
	s.runOnAll(controllers, "cp -p /root/ipmi-password "+script)
	s.awaitUnfenceable()
}

func killBMCs(s *site) {
	nodes := []string{"compute-2", "ctl2"}
	defer s.watch().expectNoPage()
	for _, node := range nodes {
		s.must(s.BreakIPMI(s.Context(), node, lab.Silent, time.Hour))
	}
	s.awaitUnfenceable(nodes...)
	s.run("ctl1", `if nova-evac status --wait-protected 3s --allow-unfenceable compute-2; then exit 1; fi
		nova-evac status --wait-protected 1m --allow-unfenceable compute-2 --allow-unfenceable ctl2`)
	for _, node := range nodes {
		s.must(s.BreakIPMI(s.Context(), node, lab.Silent, 0))
	}
	s.awaitUnfenceable()
}
