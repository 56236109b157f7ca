package supervisor_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/sparing"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// sparingSite is a site with one supervisor, whose fence agents spare silent hosts.
type sparingSite struct {
	*recoveringSite
	verdicts map[string]string
	events   []event.Event
}

// cannotConnect is a cluster that connects to a host only when the test does.
type cannotConnect struct{ recovery }

func (cannotConnect) Reconnect(context.Context) error { return nil }

func newSparingSite(t *testing.T, test func(s *sparingSite)) {
	t.Helper()
	newRecoveringSite(t, func(plain *recoveringSite) {
		s, options := &sparingSite{recoveringSite: plain, verdicts: map[string]string{}}, plain.options
		s.options = func(o *fakes) {
			options(o)
			o.Attribute, o.Recovery = s.attribute, cannotConnect{recovery{plain, o.Owner}}
			note := func(e event.Event) { s.set(func() { s.events = append(s.events, e) }) }
			o.Observer = &event.Observer{Machine: o.Owner, Now: time.Now, Sinks: []func(event.Event){note}}
		}
		s.fakePower.probeResults = map[string]cluster.ProbeResult{}
		for _, host := range computes {
			s.configure(host, func(c *cluster.Cover) { c.SparesSilent, c.StaysOff = true, true })
		}
		s.start("ctl2").OnClusterEvent(true)
		time.Sleep(time.Minute + 300*time.Millisecond) // between two polls
		test(s)
	})
}

func (s *sparingSite) attribute(_ context.Context, name string) (values map[string]string, _ error) {
	if name == string(sparing.VerdictAttribute) {
		s.set(func() { values = maps.Clone(s.verdicts) })
	}
	return values, nil
}

func (s *sparingSite) restartSupervisor() {
	s.running["ctl2"].stop()
	s.start("ctl2").OnClusterEvent(true)
}

// cutOff ends the hosts' answers and heartbeats, and has them spared. Their guests run on.
func (s *sparingSite) cutOff(hosts ...string) {
	for _, host := range hosts {
		s.fakePower.set(func() { s.fakePower.probeResults[host] = cluster.Unreachable })
		s.changeHost(host, novasim.HostChange{Compute: "kill"})
		s.judge(host, sparing.SparedSilent)
	}
}

// judge has a fencing of a remote node succeed with a verdict. Pacemaker then tries to connect. As on a cluster, the
// verdict and the history come before the node's state.
func (s *sparingSite) judge(host string, outcome sparing.Outcome) {
	s.complete(cluster.Fencing{Target: host, MayRun: true, NeedsRecord: true}, outcome)
	s.setConnection(host, cluster.Node{Remote: true, Online: true}, func(c *cluster.Connection) {
		c.State, c.Fenced = cluster.Connecting, true
	})
}

func (s *sparingSite) complete(f cluster.Fencing, outcome sparing.Outcome) {
	synctest.Wait() // a poll of this instant must not see a part of the fencing, or else the scheduler decides the test
	defer synctest.Wait()
	f.Completed = time.Now()
	v := sparing.Verdict{Outcome: outcome, Power: cluster.ReportedOn, Since: f.Completed.Add(-5 * time.Second), At: f.Completed}
	s.set(func() { s.verdicts[cluster.KeyOf(f.Target)] = v.String() })
	s.world.history.set(append([]cluster.Fencing{f}, s.world.history.orElse(nil)...)...)
	s.running["ctl2"].OnClusterEvent(true)
	s.running["ctl2"].OnFencingEnded()
}

func (s *sparingSite) answer(host string) {
	s.fakePower.set(func() { delete(s.fakePower.probeResults, host) })
}

// bringBack has the hosts answer, send heartbeats, and be connected.
func (s *sparingSite) bringBack(hosts ...string) {
	for _, host := range hosts {
		s.answer(host)
		s.changeHost(host, novasim.HostChange{Compute: "start"})
		s.configure(host, func(c *cluster.Cover) { c.Connection.Fenced = false })
		s.connect(host)
	}
}

// expectFencedAfter fails unless compute-1 keeps its power for a time and until its BMC's second answer, and loses it
// within the next minute.
func (s *sparingSite) expectFencedAfter(wait time.Duration) {
	s.Helper()
	time.Sleep(wait + sparing.DefaultTimeout - time.Second)
	s.expectPower(nil, nil)
	time.Sleep(time.Minute)
	if _, offs, _ := s.fakePower.calls(); !slices.Equal(offs, []string{"compute-1"}) {
		s.Errorf("fenced: %v; %+v", offs, s.running["ctl2"].Status())
	}
}

func (s *sparingSite) expectUntouched() {
	s.Helper()
	s.expectPower(nil, nil)
	if s.records.Writes() > 0 || s.accepted() > 0 {
		s.Errorf("%d writes of records, and %d evacuations", s.records.Writes(), s.accepted())
	}
}

func (s *sparingSite) expectEvents(want ...event.Name) {
	s.Helper()
	s.set(func() {
		if !slices.EqualFunc(s.events, want, func(e event.Event, name event.Name) bool { return e.Name == name }) {
			s.Errorf("want the events %v, got %+v", want, s.events)
		}
	})
}

func TestSparedHostsShareOnePageThatEndsByItself(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.cutOff("compute-1", "compute-2")
		time.Sleep(25 * time.Second) // the next transition
		s.cutOff("compute-3")
		time.Sleep(time.Minute)
		for range 5 {
			s.expectListed("compute-1 unfenced silent", "compute-2 unfenced silent", "compute-3 unfenced silent")
			time.Sleep(140 * time.Second)
			s.cutOff(computes...)
		}
		for _, host := range computes {
			s.answer(host)
		}
		time.Sleep(time.Minute) // nova-compute and Pacemaker take their time
		s.bringBack(computes...)
		time.Sleep(time.Minute)
		s.expectListed()
		s.expectEvents(event.Unfenced)
		s.expectUntouched()
	})
}

func TestSparedHostIsFencedAfterTenMinutes(t *testing.T) {
	for name, meanwhile := range map[string]func(s *sparingSite) (remains time.Duration){
		"it is spared again": func(s *sparingSite) time.Duration { s.cutOff("compute-1"); return goneTimeout - time.Minute },
		"a new supervisor":   func(s *sparingSite) time.Duration { s.restartSupervisor(); return goneTimeout },
		"a new supervisor without a history": func(s *sparingSite) time.Duration {
			s.world.history.set()
			s.restartSupervisor()
			return goneTimeout
		},
	} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				s.cutOff("compute-1")
				time.Sleep(time.Minute)
				remains := meanwhile(s)
				time.Sleep(time.Minute)
				if h := s.shownHost(); h.Cause != status.Silent || !strings.Contains(h.WaitingFor, "The power was on") {
					s.Errorf("%+v", h)
				}
				s.expectFencedAfter(remains - time.Minute)
			})
		})
	}
}

func TestSparedHostIsLeftAlone(t *testing.T) {
	beats := func(s *sparingSite) { s.changeHost("compute-1", novasim.HostChange{Compute: "start"}) }
	for name, c := range map[string]struct {
		meanwhile func(s *sparingSite)
		want      string
	}{
		"it sends heartbeats":       {beats, "unfenced not_monitored"},
		"it also answers":           {func(s *sparingSite) { beats(s); s.answer("compute-1") }, "unfenced not_monitored"},
		"an operator disables it":   {func(s *sparingSite) { s.disable("compute-1") }, "unfenced silent"},
		"its connection is stopped": {func(s *sparingSite) { stopConnection(s.recoveringSite) }, "unfenced silent"},
		"the rule is turned off": {func(s *sparingSite) {
			s.world.history.set(cluster.Fencing{Target: "compute-1", Completed: time.Now(), NeedsRecord: true})
			s.configure("compute-1", func(c *cluster.Cover) { c.SparesSilent = false })
		}, "unfenced no_hook"},
		"a level without the hook cuts its power": {func(s *sparingSite) {
			s.configure("compute-1", func(c *cluster.Cover) { c.Gap = true })
			s.judge("compute-1", sparing.Cut)
		}, "unfenced no_hook"},
	} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				s.cutOff("compute-1")
				time.Sleep(time.Minute)
				c.meanwhile(s)
				time.Sleep(goneTimeout + time.Minute)
				s.expectListed("compute-1 " + c.want)
				s.expectUntouched()
			})
		})
	}
}

func TestSparedHostGetsTwoMinutesAfterOthersReturn(t *testing.T) {
	for name, probe := range map[string]cluster.ProbeResult{"unreachable": cluster.Unreachable, "no DNS": cluster.NotProbed} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				s.cutOff("compute-1", "compute-2") // too many for the storm guard
				s.fakePower.set(func() { s.fakePower.probeResults["compute-2"] = probe })
				time.Sleep(goneTimeout + time.Minute)
				s.bringBack("compute-2")
				s.expectFencedAfter(2 * time.Minute)
			})
		})
	}
}

func TestSparedHostThatAnswersInVainIsFenced(t *testing.T) {
	for name, before := range map[string]func(s *sparingSite){
		"it was unreachable": func(*sparingSite) { time.Sleep(time.Minute) },
		"its name did not resolve": func(s *sparingSite) {
			s.setProbeResult("compute-1", cluster.NotProbed)
			time.Sleep(goneTimeout)
		},
		"the cluster was not to connect": func(s *sparingSite) {
			inMaintenanceMode(s.recoveringSite)
			s.answer("compute-1")
			time.Sleep(goneTimeout)
			s.members.set(func(v *cluster.View) { v.MaintenanceMode = false })
		},
	} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				s.cutOff("compute-1")
				before(s)
				s.answer("compute-1")
				s.expectFencedAfter(goneTimeout)
			})
		})
	}
}

func TestSparedHostThatHasRebootedGetsItsGuestsStarted(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.cutOff("compute-1")
		time.Sleep(time.Minute)
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		s.changeHost("compute-1", novasim.HostChange{Power: "on", Compute: "held"})
		time.Sleep(5 * time.Minute)
		s.bringBack("compute-1")
		time.Sleep(3 * time.Minute)
		s.expectPower(nil, nil)
		if report := s.cloud.Report(); report.Running != 6 || s.accepted() > 0 {
			s.Errorf("%+v", report)
		}
	})
}

func TestSparedInAnEarlierOutageAndShutDownNow(t *testing.T) {
	for name, earlier := range map[string]func(s *sparingSite){
		"by the agent":    func(s *sparingSite) { s.cutOff("compute-1") },
		"by a silent BMC": func(s *sparingSite) { s.complete(cluster.Fencing{Target: "compute-1", Failed: true}, sparing.Cut) },
	} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				earlier(s)
				time.Sleep(time.Minute)
				s.bringBack("compute-1")
				time.Sleep(time.Minute)
				s.park("compute-1", cluster.Left)
				s.shutDown("compute-1")
				s.restartSupervisor()
				time.Sleep(2 * time.Minute)
				s.expectListed("compute-1 unfenced shut_down")
			})
		})
	}
}

func TestSparedWithinTheWaitIsOneEventAndNoPage(t *testing.T) {
	for name, isMember := range map[string]bool{"a remote node": false, "a member": true} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				s.configure("compute-1", func(c *cluster.Cover) { c.Member = isMember })
				s.setProbeResult("compute-1", cluster.Unreachable)
				s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
				s.setNode("compute-1", cluster.Node{Remote: !isMember, Unclean: true})
				time.Sleep(55 * time.Second)
				s.answer("compute-1")
				if isMember {
					s.complete(cluster.Fencing{Target: "compute-1", Failed: true}, sparing.SparedBack)
				} else {
					s.judge("compute-1", sparing.SparedBack)
				}
				time.Sleep(15 * time.Second)
				s.setConnection("compute-1", cluster.Node{Remote: !isMember, Online: true}, func(c *cluster.Connection) {
					c.State, c.Fenced, c.Began = cluster.Connected, false, time.Now()
				})
				time.Sleep(45 * time.Second) // nova-compute backs off between its attempts to reach RabbitMQ
				s.changeHost("compute-1", novasim.HostChange{Compute: "start"})
				time.Sleep(time.Minute)
				s.restartSupervisor()
				time.Sleep(time.Minute)
				s.expectEvents(event.Spared)
				s.expectUntouched()
			})
		})
	}
}

// Pacemaker's history keeps a member's sparing as a failed fencing, and a new supervisor has not seen the member's return.
func TestSparedMemberHasNoFailedFencingAtItsNextLoss(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		failure := cluster.Fencing{Target: "compute-1", Failed: true}
		s.configure("compute-1", func(c *cluster.Cover) { c.Member = true })
		s.setNode("compute-1", cluster.Node{Online: true})
		s.complete(failure, sparing.SparedBack)
		time.Sleep(5 * time.Minute)

		s.setProbeResult("compute-1", cluster.Unreachable)
		s.changeHost("compute-1", novasim.HostChange{Compute: "kill"})
		s.setNode("compute-1", cluster.Node{Unclean: true})
		s.restartSupervisor()
		time.Sleep(sparing.DefaultTimeout)
		s.expectEvents(event.Spared)

		failure.Completed = time.Now() // the agent has published no new verdict
		s.world.history.set(append([]cluster.Fencing{failure}, s.world.history.orElse(nil)...)...)
		time.Sleep(time.Minute)
		s.expectListed("compute-1 unfenced fencing_failed")
	})
}

func TestSparedLateAHostKeepsPaging(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.changeHost("compute-1", novasim.HostChange{Power: "off"})
		time.Sleep(3 * time.Minute)
		s.expectListed("compute-1 unfenced lost")
		s.judge("compute-1", sparing.SparedSilent)
		time.Sleep(time.Second)
		s.expectListed("compute-1 unfenced silent")
	})
}

func TestSparedAgainAndAgainIsOneEvent(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		for range 3 { // it answers, but has the wrong key
			s.judge("compute-1", sparing.SparedBack)
			time.Sleep(140 * time.Second)
		}
		s.expectEvents(event.Spared, event.Unfenced)
	})
}

func TestSparedDestinationPausesNoLaterEvacuation(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.guard.Share = 100
		s.restartSupervisor()
		s.judge("compute-2", sparing.SparedSilent) // its heartbeats have another network
		time.Sleep(3 * time.Minute)
		s.setNode("compute-2", cluster.Node{Remote: true, Unclean: true}) // another attempt to connect has failed
		time.Sleep(time.Second)
		s.must(s.fakePower.fenceHost("compute-1"))
		if took := s.firstRequest(); took > 10*time.Second {
			s.Errorf("the first request came after %v", took)
		}
	})
}

// A request that is queued for a dead destination is repeated early only if that host is kept off.
func TestSparedDestinationIsKeptOffOnlyByTheHook(t *testing.T) {
	for name, c := range map[string]struct{ hook, ruleOff bool }{
		"the hook records it": {hook: true}, "an operator does": {}, "and the rule is turned off": {ruleOff: true},
	} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				s.guard.Share = 100
				s.restartSupervisor()
				s.changeHost("compute-2", novasim.HostChange{Compute: "kill"})
				s.must(s.fakePower.fenceHost("compute-1"))
				s.awaitRecord("queued", func(record.Record) bool { return s.sentTo("compute-2") > 0 })
				s.changeHost("compute-2", novasim.HostChange{Power: "off"})
				time.Sleep(40 * time.Second)
				s.judge("compute-2", sparing.SparedSilent)
				time.Sleep(600 * time.Millisecond)
				s.configure("compute-2", func(cover *cluster.Cover) { cover.SparesSilent = !c.ruleOff })
				// So soon after the sparing, the times cannot tell whose record it is.
				_, _, err := store.NoteFenced(s.Context(), s.records, "compute-2", "", record.Stamp{At: time.Now(), By: "ctl1"})
				s.must(err)
				if c.hook {
					s.judge("compute-2", sparing.Cut)
				}
				time.Sleep(90 * time.Second)
				if repeated := len(s.cloud.Migrations("compute-1")) > 6; repeated != c.hook {
					s.Errorf("a queued request was repeated: %t", repeated)
				}
			})
		})
	}
}

// Counting it, two of three hosts would be down.
func TestSparedHostWithHeartbeatsDelaysNoEvacuation(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.setProbeResult("compute-2", cluster.Unreachable)
		s.judge("compute-2", sparing.SparedAlive)
		time.Sleep(20 * time.Second)
		s.setNode("compute-2", cluster.Node{Remote: true, Unclean: true})
		s.must(s.fakePower.fenceHost("compute-1"))
		if took := s.firstRequest(); took > 10*time.Second {
			s.Errorf("the first request came after %v", took)
		}
	})
}

func TestSparedHostWithASlowBMCIsFenced(t *testing.T) {
	const slow = 90 * time.Second
	for name, c := range map[string]struct {
		delays []time.Duration
		extra  time.Duration
	}{
		"each query is slow":                {[]time.Duration{slow}, 2 * slow},
		"the BMC is away during the second": {[]time.Duration{0, slow, 0}, slow + sparing.DefaultTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			newSparingSite(t, func(s *sparingSite) {
				s.set(func() { s.powerDelays = c.delays })
				s.cutOff("compute-1")
				s.expectFencedAfter(goneTimeout + c.extra)
			})
		})
	}
}

func TestSparedHostsSlowBMCDelaysNoReport(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.set(func() { s.powerDelays = []time.Duration{6 * time.Minute} })
		s.cutOff("compute-1")
		time.Sleep(goneTimeout + time.Minute)
		s.cutOff("compute-2")
		time.Sleep(time.Minute)
		s.expectListed("compute-1 unfenced silent", "compute-2 unfenced silent")
	})
}

// onlyHear has hosts spared whose nova-compute goes on.
func (s *sparingSite) onlyHear(hosts ...string) {
	for _, host := range hosts {
		s.fakePower.set(func() { s.fakePower.probeResults[host] = cluster.Unreachable })
		s.judge(host, sparing.SparedAlive)
	}
}

func TestSparedHostWithOnlyHeartbeatsPages(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.onlyHear("compute-1", "compute-2") // compute-2 is empty
		time.Sleep(90 * time.Second)
		s.expectListed("compute-1 unprotected not_monitored", "compute-2 unprotected not_monitored")
		time.Sleep(20 * time.Second)
		s.expectListed("compute-1 unfenced not_monitored", "compute-2 unprotected not_monitored")
		if text := s.running["ctl2"].Status()[0].WaitingFor; !strings.HasSuffix(text, "host --fence compute-1") {
			s.Errorf("the advice: %s", text)
		}
		time.Sleep(time.Hour)
		s.expectUntouched()
		s.bringBack("compute-1", "compute-2")
		time.Sleep(time.Minute)
		s.expectListed()
	})
}

func TestSparedRackWithOnlyHeartbeatsSharesOnePageWithoutFencing(t *testing.T) {
	newSparingSite(t, func(s *sparingSite) {
		s.onlyHear("compute-1")
		time.Sleep(25 * time.Second) // the next transition
		s.onlyHear("compute-2", "compute-3")
		time.Sleep(5 * time.Minute)
		s.expectListed("compute-1 unfenced not_monitored", "compute-2 unfenced not_monitored", "compute-3 unfenced not_monitored")
		s.set(func() {
			pages := slices.DeleteFunc(slices.Clone(s.events), func(e event.Event) bool { return e.Name != event.Unfenced })
			if len(pages) != 1 || strings.Contains(fmt.Sprint(pages), "--fence") {
				s.Errorf("want one page without a fencing, got %+v", pages)
			}
		})
		s.expectUntouched()
	})
}
