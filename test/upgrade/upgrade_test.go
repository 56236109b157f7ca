package upgrade

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/config"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/older"
)

// inBothOrders runs a test with each of the peers first and today's version second, and the other way round.
func inBothOrders(t *testing.T, test func(s *site, first, second string)) {
	for _, old := range peers {
		inOrder(t, old, current, test)
		inOrder(t, current, old, test)
	}
}

// inSuccession is inBothOrders for a test whose supervisors never run at the same time. So it includes an upgrade from
// older.First.
func inSuccession(t *testing.T, test func(s *site, first, second string)) {
	inBothOrders(t, test)
	inOrder(t, older.First, current, test)
}

func inOrder(t *testing.T, first, second string, test func(s *site, first, second string)) {
	program(t, first)
	program(t, second)
	t.Run(fmt.Sprintf("first %s, then %s", first, second), func(t *testing.T) {
		t.Parallel()
		test(newSite(t), first, second)
	})
}

// TestUpgradeFromTheFirstVersion follows the upgrade notes in the middle of an evacuation: stop, then start.
func TestUpgradeFromTheFirstVersion(t *testing.T) {
	t.Parallel()
	inOrder(t, older.First, current, func(s *site, first, second string) {
		s.supervise(first, "ctl1")
		s.power("off", first)
		s.await("a third is evacuated", func() bool { return s.cloud.Report().Evacuated >= instances/3 })
		s.supervisors["ctl1"].stop(syscall.SIGTERM)
		s.supervise(second, "ctl1")
		s.awaitEvacuationAndReturn()
	})
}

func TestAnOwnerDiesAndAnotherVersionGoesOn(t *testing.T) {
	t.Parallel()
	inBothOrders(t, func(s *site, owner, standby string) { s.killedHalfWay(owner, standby) })
}

// killedHalfWay has an owner die while some of its requests are in Nova's API, where nobody sees them. The standby
// must not send the same instances.
func (s *site) killedHalfWay(owner, standby string, options ...string) {
	s.Helper()
	s.supervise(owner, "ctl1", options...)
	s.hold()
	s.power("off", owner)
	s.await("requests of the owner are under way", func() bool { return s.heldCount() >= inFlight })
	s.supervise(standby, "ctl2")
	s.supervisors["ctl1"].stop(syscall.SIGKILL)
	s.await("the standby goes on", s.isOwnedBy("ctl2"))
	first := s.listCount()
	s.await("the standby has looked at Nova", func() bool { return s.listCount() >= first+3 })
	s.release()
	s.awaitEvacuationAndReturn()
}

func TestAnOwnerIsStoppedAndAnotherVersionGoesOn(t *testing.T) {
	t.Parallel()
	inBothOrders(t, func(s *site, owner, standby string) {
		s.supervise(owner, "ctl1")
		s.power("off", owner)
		s.await("a third is evacuated", func() bool { return s.cloud.Report().Evacuated >= instances/3 })
		s.supervise(standby, "ctl2")
		s.supervisors["ctl1"].stop(syscall.SIGTERM)
		s.awaitEvacuationAndReturn()
	})
}

func TestARecordOfEachPhaseIsFinishedByAnotherVersion(t *testing.T) {
	t.Parallel()
	t.Run("fenced", func(t *testing.T) {
		inSuccession(t, func(s *site, first, second string) {
			s.power("off", first)
			s.supervise(second, "ctl1")
			s.awaitEvacuationAndReturn()
		})
	})
	t.Run("held", func(t *testing.T) {
		inSuccession(t, func(s *site, first, second string) {
			s.power("off", first)
			s.mustRun(first, "hold", deadHost)
			s.supervise(second, "ctl1")
			s.mustRun(second, "resume", deadHost)
			s.awaitEvacuationAndReturn()
		})
	})
	t.Run("returning", func(t *testing.T) {
		inSuccession(t, func(s *site, first, second string) {
			s.supervise(first, "ctl1")
			s.power("off", first)
			s.await("all is evacuated", s.isIn(record.Evacuated))
			s.supervisors["ctl1"].stop(syscall.SIGKILL)
			s.power("on", first)
			if !s.isIn(record.Returning)() {
				s.Fatal("the host's record does not say that it is on")
			}
			s.supervise(second, "ctl2")
			s.awaitReturn()
		})
	})
}

// TestCommandsOfAnotherVersionAreHeeded has an operator's commands of one version work beside a supervisor of another
// one, as between the installation of packages and the restart of the supervisors.
func TestCommandsOfAnotherVersionAreHeeded(t *testing.T) {
	t.Parallel()
	t.Run("hold and resume", func(t *testing.T) {
		inSuccession(t, func(s *site, supervisor, shell string) {
			s.power("off", supervisor)
			s.mustRun(shell, "hold", deadHost)
			s.supervise(supervisor, "ctl1")
			s.mustRun(shell, "resume", deadHost)
			s.awaitEvacuationAndReturn()
		})
	})
	t.Run("host", func(t *testing.T) {
		inSuccession(t, func(s *site, supervisor, shell string) {
			s.supervise(supervisor, "ctl1")
			if err := s.cloud.ChangeHost(deadHost, novasim.HostChange{Power: "off"}); err != nil {
				s.Fatal(err)
			}
			s.mustRun(shell, "host", "--i-have-powered-it-off", "--detach", deadHost)
			s.awaitEvacuationAndReturn()
		})
	})
	for _, old := range commits { // today's admit is refused while an older supervisor runs
		t.Run("admit of "+old, func(t *testing.T) {
			program(t, old)
			t.Parallel()
			s := newSite(t)
			s.power("off", current)
			s.mustRun(old, "hold", deadHost)
			s.supervise(current, "ctl1")
			s.power("on", current)
			s.await("its nova-compute runs", func() bool { return s.host().Compute == "running" })
			s.mustRun(old, "admit", "--yes", deadHost)
			s.await("the host is back in service", s.inService)
			if r := s.cloud.Report(); r.MostAccepted > 0 || len(r.Breaches) > 0 {
				s.Errorf("instances of a host that is held were sent: %+v", r)
			}
		})
	}
}

// freeAddress returns an address at which nobody listens.
func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}

// TestAnOlderStandbyDoesNotKnowAParameter gives the owner a parameter that the oldest peer does not know, or was
// not given.
func TestAnOlderStandbyDoesNotKnowAParameter(t *testing.T) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// The last instances go first. So a standby with another order cannot tell which requests may be in progress.
	tiers := "--instance-tiers=1 name:vm-12, 1 name:vm-11, 1 name:vm-10, 1 name:vm-9, 1 name:vm-8, 1 name:vm-7"
	values := map[string][]string{
		"max_in_flight_total":   {"--max-in-flight-total=4"},
		"max_per_destination":   {"--max-per-destination=4"},
		"instance_rules":        {"--instance-rules=evacuate name:vm-12, evacuate all"},
		"instance_tiers":        {tiers},
		"tier_delay":            {tiers, "--tier-delay=1"},
		"local_disks":           {"--local-disks=evacuate"},
		"storm_delay":           {"--storm-delay=1"},
		"evacuate_delay":        {"--evacuate-delay=1"},
		"before_evacuation":     {"--before-evacuation=/bin/true"},
		"after_evacuation":      {"--after-evacuation=/bin/true"},
		"command_timeout":       {"--before-evacuation=/bin/true", "--command-timeout=30"},
		"transport_url_file":    {"--transport-url-file=" + secret}, // unusable, which must not stop the evacuation
		"flapping":              {"--flapping=9"},
		"flapping_time":         {"--flapping=9", "--flapping-time=1h"},
		"healthy_delay":         {"--healthy-delay=1"},
		"absence_timeout":       {"--absence-timeout=600"},
		"health_attributes":     {"--health-attributes=pingd"},
		"fence_unhealthy_after": {"--health-attributes=pingd", "--fence-unhealthy-after=300"},
		"instance_monitor":      {"--instance-monitor"},
		"restart_rules":         {"--instance-monitor", "--restart-rules=restart all"},
		"verify_timeout":        {"--verify-timeout=60"},
		"power_on":              {"--power-on=never"},
		"refence":               {"--refence=no"},
		"reserve":               {"--reserve=spare"},
		"manual_return":         {"--manual-return"},
		"metrics":               {"--metrics=" + freeAddress(t)},
		"metrics_expose":        {"--metrics=" + freeAddress(t), "--metrics-expose=metrics"},
		"webhook":               {"--webhook=URL"},
		"webhook_secret_file":   {"--webhook=URL", "--webhook-secret-file=" + secret},
	}
	program(t, current)
	oldest := older.Peers[0]
	known := run(t, ".", program(t, oldest), "supervise", "--help")
	for _, p := range config.Offered(config.OCFAgent...) {
		flag := "--" + strings.ReplaceAll(p.Name, "_", "-")
		options := values[p.Name]
		if options == nil && strings.Contains(known, flag+" ") || slices.Contains([]string{"verbose", "state_dir", "password", "log_file"}, p.Name) {
			continue
		}
		if options == nil {
			t.Errorf("%s does not know %s: give the parameter a value here, so that the two are tried side by side", oldest, p.Name)
		}
		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			given := slices.Clone(options)
			for i := range given {
				given[i] = strings.Replace(given[i], "URL", s.url+"/webhook", 1)
			}
			s.killedHalfWay(current, oldest, given...)
		})
	}
}

// TestAdmitAndForgetBesideOlderSupervisors: supervisors from before 0.1.0 ignore these requests, so the commands
// must refuse instead of waiting for them.
func TestAdmitAndForgetBesideOlderSupervisors(t *testing.T) {
	t.Parallel()
	program(t, current)
	for _, old := range commits {
		supported := old != older.First && old != "2cb2d71"
		program(t, old)
		t.Run(old, func(t *testing.T) {
			t.Parallel()
			s := newSite(t)
			s.power("off", current)
			s.mustRun(current, "hold", deadHost)
			s.supervise(old, "ctl1")
			if supported {
				s.mustRun(current, "forget", "--yes", deadHost)
				if r, found := s.record(); found {
					t.Errorf("the record remains: %s", r.Encode())
				}
				return
			}
			for _, command := range []string{"admit", "forget"} {
				out, err := s.command(current, command, "--records", s.records, deadHost).CombinedOutput() // it must not even prompt
				if err == nil || !strings.Contains(string(out), "ctl1 runs an older version") {
					t.Errorf("%s: %v: %s", command, err, out)
				}
			}
			if r, _ := s.record(); r.Request != "" {
				t.Errorf("the record has a request: %s", r.Encode())
			}
		})
	}
}
