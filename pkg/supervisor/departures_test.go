package supervisor_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// These tests are about hosts that have not failed. Package parking has its own for who parks and unparks them.

func (s *site) park(host string, why cluster.Departure) {
	s.configure(host, func(c *cluster.Cover) { c.Connection.Parked = why })
}

// enterFirmware has compute-1 leave, and stay unreachable with its power on.
func (s *recoveringSite) enterFirmware() {
	s.setProbeResult("compute-1", cluster.Unreachable)
	s.shutDown("compute-1")
	s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "held"})
}

// pageOf returns the text with which status pages for compute-1, or "".
func (s *site) pageOf() string {
	_, hosts := s.headline("ctl1")
	at := slices.IndexFunc(hosts, func(h status.Host) bool { return h.Host == "compute-1" && h.NeedsOperator(time.Now()) })
	if at < 0 {
		return ""
	}
	return hosts[at].WaitingFor
}

func TestHostThatHasLeftKeepsItsPower(t *testing.T) {
	for name, c := range map[string]struct {
		leave func(*recoveringSite)
		why   string
	}{
		"a remote node is in its firmware": {(*recoveringSite).enterFirmware, "its power is on"},
		"it is parked":                     {func(s *recoveringSite) { s.park("compute-1", cluster.Rebooting); s.enterFirmware() }, "its power is on"},
		"a member is recabled": {func(s *recoveringSite) {
			s.setProbeResult("compute-1", cluster.Unreachable)
			s.setNode("compute-1", cluster.Node{})
			s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
		}, "its power is on"},
		"its fence devices do not know": {func(s *recoveringSite) {
			s.set(func() { s.noPowerStatus = true })
			s.shutDown("compute-1")
		}, "do not report its power as off"},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.supervise()
				c.leave(s)
				time.Sleep(40 * time.Minute)
				s.expectPower(nil, nil)
				page := s.pageOf()
				if wait := strings.Index(page, "To wait"); !strings.Contains(page, c.why) || wait < 0 || wait > strings.Index(page, "--fence") {
					s.Errorf("the page does not say why, or does not offer waiting first: %s", page)
				}
			})
		})
	}
}

func TestHostThatIsSwitchedOffLaterIsFenced(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.enterFirmware()
		time.Sleep(22 * time.Minute)
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		s.expectStaysOff()
		s.expectPower(nil, []string{"compute-1"})
	}, onVolumes)
}

func TestAbsenceTimeout(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.absenceTimeout = 32 * time.Minute
		s.supervise()
		s.enterFirmware()
		time.Sleep(s.absenceTimeout - time.Second)
		s.expectPower(nil, nil)
		time.Sleep(time.Minute)
		s.expectPower(nil, []string{"compute-1"})
		s.expectStaysOff()
	}, onVolumes)
}

func TestParkedHostIsNotProtected(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.setProbeResult("compute-1", cluster.Reachable)
		s.park("compute-1", cluster.Left)
		s.setNode("compute-1", cluster.Node{Remote: true})
		for _, wait := range []time.Duration{15 * time.Second, time.Hour} {
			time.Sleep(wait)
			s.expectListed("compute-1 unprotected parked")
			s.expectHeadline("WARNING for compute-1.")
		}
	})
}

func TestOnlyAnAnnouncedRebootGetsANormalBoot(t *testing.T) {
	for why, pagesAfter := range map[cluster.Departure]time.Duration{cluster.Rebooting: 270 * time.Second, cluster.Left: 100 * time.Second} {
		t.Run(string(why), func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.supervise()
				s.park("compute-1", why)
				s.enterFirmware()
				time.Sleep(pagesAfter - 15*time.Second)
				s.expectListed("compute-1 unprotected parked")
				time.Sleep(25 * time.Second)
				s.expectListed("compute-1 unfenced shut_down")
			})
		})
	}
}

func TestNormalRebootPagesNobody(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.park("compute-1", cluster.Rebooting)
		s.enterFirmware()
		for second := range 6 * 60 {
			switch second {
			case 200:
				s.setProbeResult("compute-1", cluster.Connectable)
				s.park("compute-1", cluster.NotParked)
				s.connect("compute-1")
			case 230:
				s.changeHost("compute-1", novasim.HostChange{Compute: "start"})
			}
			if time.Sleep(time.Second); s.pageOf() != "" {
				s.Fatalf("after %d s: %s", second, s.pageOf())
			}
		}
		s.expectAllRun()
	})
}

func TestGuestsAreStartedWhileAnotherHostReboots(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.park("compute-2", cluster.Rebooting)
		s.shutDown("compute-2")
		quickReboot(s)
		time.Sleep(2 * time.Minute)
		s.expectStarts(6)
	})
}

// The constraint is the proof of a clean departure, also for supervisors that have not seen it.
func TestParkedHostKeepsItsDisks(t *testing.T) {
	for name, fence := range map[string]func(*recoveringSite){
		"it is gone":                   func(s *recoveringSite) { s.supervise() },
		"it is fenced before any poll": func(s *recoveringSite) { s.must(s.fakePower.fenceHost("compute-1")); s.supervise() },
	} {
		t.Run(name, func(t *testing.T) {
			withEitherHook(t, func(s *recoveringSite) {
				s.park("compute-1", cluster.Left)
				s.shutDown("compute-1")
				fence(s)
				s.expectStaysOff()
			}, onVolumes)
		})
	}
}

// startWithout has a site start after a blackout, with only compute-1 late.
func (s *recoveringSite) startWithout() {
	s.blackout()
	s.setNode("compute-1", cluster.Node{Remote: true})
	for _, host := range computes[1:] {
		s.changeHost(host, novasim.HostChange{Power: "on", Compute: "start"})
		s.connect(host)
	}
	time.Sleep(15 * time.Second)
}

func TestOneLateHostAtAColdStart(t *testing.T) {
	for name, start := range map[string]func(*recoveringSite){
		"the supervisors start first": func(s *recoveringSite) { s.supervise(); s.must(s.fakePower.fenceHost("compute-1")) },
		"the fencing comes first":     func(s *recoveringSite) { s.must(s.fakePower.fenceHost("compute-1")); s.supervise() },
		"it was parked": func(s *recoveringSite) {
			s.park("compute-1", cluster.Left)
			s.must(s.fakePower.fenceHost("compute-1"))
			s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Fenced = true })
			s.supervise()
			s.park("compute-1", cluster.NotParked)
		},
		"the cluster fences it again": func(s *recoveringSite) {
			s.supervise()
			s.must(s.fakePower.fenceHost("compute-1"))
			s.awaitRecord("about to be powered on", record.Record.IsColdStart)
			time.Sleep(20 * time.Second)
			s.must(s.fakePower.fenceHost("compute-1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEitherHook(t, func(s *recoveringSite) {
				s.startWithout()
				start(s)
				time.Sleep(5 * time.Minute)
				s.expectAllRun()
				if s.expectPower([]string{"compute-1"}, nil); s.accepted() > 0 {
					s.Errorf("%d evacuations", s.accepted())
				}
			}, onVolumes)
		})
	}
}

// No poll falls between the cluster's first connection to the host and its crash.
func TestHostThatCrashesJustAfterAColdStartIsEvacuated(t *testing.T) {
	withEitherHook(t, func(s *recoveringSite) {
		s.startWithout()
		s.supervise()
		cover := s.config.Nodes["compute-1"]
		cover.Connection.DroppedAt = time.Now()
		s.site.mu.Lock()
		s.config.Nodes["compute-1"] = cover // without an alert
		s.site.mu.Unlock()
		s.must(s.fakePower.fenceHost("compute-1"))
		time.Sleep(5 * time.Minute)
		if n := s.accepted(); n != 6 {
			s.Errorf("%d of 6 instances were evacuated", n)
		}
	})
}

// The power fails again before any supervisor has reached Nova. The record then predates the cluster's start.
func TestLateHostKeepsItsDisksThroughASecondBlackout(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.startWithout()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.startWithout()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.supervise()
		time.Sleep(5 * time.Minute)
		if s.expectAllRun(); s.accepted() > 0 {
			s.Errorf("%d evacuations", s.accepted())
		}
	}, onVolumes)
}

func TestMemberKeepsItsDisksOnlyIfItHasLeft(t *testing.T) {
	for _, hasLeft := range []bool{true, false} {
		withEitherHook(t, func(s *recoveringSite) {
			s.configure("compute-1", func(c *cluster.Cover) { c.Member = true })
			s.setNode("compute-1", cluster.Node{Online: true})
			s.supervise()
			s.setNode("compute-1", cluster.Node{Unclean: !hasLeft})
			s.must(s.fakePower.fenceFor("compute-1", hasLeft))
			s.setNode("compute-1", cluster.Node{})
			if r := s.awaitRecord("evacuated", isFinished); r.ShutDown != hasLeft || (r.Skipped > 0) != hasLeft {
				s.Errorf("%+v", r)
			}
		}, onVolumes)
	}
}

func TestNothingMovesUntilTheCauseIsKnown(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		var answers atomic.Bool
		options := s.options
		s.oldHook, s.options = true, func(o *fakes) {
			options(o)
			o.WhyFenced = func(context.Context, string) (record.Cause, error) {
				if !answers.Load() {
					return record.CauseUnknown, cluster.ErrUnavailable
				}
				return record.HasFailed, nil
			}
		}
		s.supervise()
		s.must(s.fakePower.fenceHost("compute-1"))
		time.Sleep(10 * time.Minute)
		if s.accepted() > 0 || s.pageOf() == "" {
			s.Errorf("%d evacuations: %+v", s.accepted(), s.record())
		}
		answers.Store(true)
		s.awaitEvacuated(6)
	})
}

func TestRestartedSupervisorsEvacuateAHostThatFailsAfterAColdStart(t *testing.T) {
	withEitherHook(t, func(s *recoveringSite) {
		s.startWithout()
		s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "start"})
		s.connect("compute-1")
		s.supervise()
		time.Sleep(5 * time.Minute)
		s.endSupervisors()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.configure("compute-1", func(c *cluster.Cover) { c.Connection = cluster.Connection{} })
		s.supervise()
		time.Sleep(5 * time.Minute)
		if left := s.cloud.OnHost("compute-1"); len(left) > 0 {
			s.Errorf("%d instances were not evacuated", len(left))
		}
	}, onVolumes)
}

func TestHostThatStaysOffAtAColdStartKeepsItsDisks(t *testing.T) {
	for name, start := range map[string]func(*recoveringSite){
		"it was off before the rest of the site": func(s *recoveringSite) {
			s.config.Away = []string{"compute-1"}
			s.must(s.fakePower.fenceHost("compute-1"))
			s.supervise()
		},
		"the cluster has spared it, and an operator has it fenced": func(s *recoveringSite) {
			s.park("compute-1", cluster.Left)
			s.supervise()
			s.must(s.fakePower.fenceFor("compute-1", true))
		},
		"an operator holds it at once, and resumes it": func(s *recoveringSite) {
			s.keepOff = true
			s.must(s.fakePower.fenceHost("compute-1"))
			s.must(s.operator().Hold(s.Context(), "compute-1", ""))
			s.supervise()
			time.Sleep(time.Minute)
			s.must(s.operator().Resume(s.Context(), "compute-1"))
		},
		"power_on=never": func(s *recoveringSite) {
			s.keepOff = true
			s.must(s.fakePower.fenceHost("compute-1"))
			s.supervise()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEitherHook(t, func(s *recoveringSite) {
				s.startWithout()
				start(s)
				time.Sleep(20 * time.Minute)
				s.expectPower(nil, nil)
				if r := s.record(); r.Done != 4 || r.Skipped != 2 || s.pageOf() == "" {
					s.Errorf("%+v", r)
				}
				s.must(s.operator().Resume(s.Context(), "compute-1"))
				time.Sleep(2 * time.Minute)
				if left := s.cloud.OnHost("compute-1"); len(left) > 0 {
					s.Errorf("%d instances remain after resume", len(left))
				}
			}, onVolumes)
		})
	}
}

func TestSlowHostAtAColdStartPagesAndKeepsItsPower(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.startWithout()
		s.setProbeResult("compute-1", cluster.Unreachable)
		s.fakePower.computeAtPowerOn = "held"
		s.must(s.fakePower.fenceHost("compute-1"))
		s.supervise()
		time.Sleep(timing.NormalBoot - 90*time.Second)
		if page := s.pageOf(); page != "" {
			s.Errorf("it pages during a normal boot: %s", page)
		}
		time.Sleep(2 * time.Minute)
		if page := s.pageOf(); !strings.Contains(page, "host --fence compute-1") {
			s.Errorf("page: %q", page)
		}
		time.Sleep(time.Hour)
		s.expectPower([]string{"compute-1"}, nil)

		s.must(s.fakePower.fenceHost("compute-1"))
		s.expectStaysOff()
		if r := s.record(); r.Gen != 2 || r.Phase != record.Evacuated {
			s.Errorf("%+v", r)
		}
	}, onVolumes)
}

func TestStatusIsCurrentAfterAChange(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		disarm(s)
		s.enterFirmware()
		time.Sleep(5 * time.Minute)
		s.expectListed()
		s.must(s.records.Arm(s.Context(), record.Disarmed{Host: "compute-1"}))
		time.Sleep(time.Second)
		if headline, _ := s.headline("ctl1"); strings.Contains(headline, "Not monitored") {
			s.Error(headline)
		}
	})
}

func TestAHostThatIsNotBackFromItsRebootGetsOnePage(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.park("compute-1", cluster.Rebooting)
		s.enterFirmware()
		for _, probe := range []cluster.ProbeResult{cluster.Reachable, cluster.Unreachable, cluster.Reachable} {
			s.setProbeResult("compute-1", probe)
			time.Sleep(30 * time.Minute)
			s.expectListed("compute-1 unfenced shut_down")
			page := s.pageOf()
			for _, want := range []string{"Announced a reboot, and not back", "console", "To wait", "host --fence compute-1"} {
				if !strings.Contains(page, want) || strings.Contains(page, "To power it on") {
					s.Errorf("the page lacks %q, or would power on a machine that is on: %s", want, page)
				}
			}
		}
		s.expectPower(nil, nil)
		if n := s.timesLogged("Announced a reboot, and not back"); n != 1 {
			s.Errorf("it was reported %d times", n)
		}
	})
}
