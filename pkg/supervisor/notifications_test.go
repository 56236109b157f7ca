package supervisor_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// firstRequest returns how long it takes until Nova accepts the first evacuation, by the simulated clock.
func (w *world) firstRequest() time.Duration {
	w.Helper()
	began := time.Now()
	for range 120_000 {
		if w.accepted() > 0 {
			return time.Since(began)
		}
		time.Sleep(time.Millisecond)
	}
	w.Fatalf("nothing was sent in two minutes: %s", w.record().Encode())
	return 0
}

func TestAnEvacuationWaitsForHostsThatMayHaveDiedToo(t *testing.T) {
	for _, c := range []struct {
		name  string
		share int
		says  map[string]cluster.ProbeResult
		least time.Duration
		most  time.Duration
	}{
		{"all others answer", 50, nil, 0, 500 * time.Millisecond},
		{"one cannot be asked", 50, map[string]cluster.ProbeResult{"compute-2": cluster.NotProbed}, 0, 500 * time.Millisecond},
		{"one does not, and Nova has it for alive all the time", 70,
			map[string]cluster.ProbeResult{"compute-2": cluster.Unreachable}, time.Minute, 61 * time.Second},
		{"one does not, and with it too many are down", 50,
			map[string]cluster.ProbeResult{"compute-2": cluster.Unreachable}, time.Minute, 61 * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, h *fakePower) {
				w.guard, w.members.latency, h.probeTimeout = settings.Guard{Share: c.share}, 15*time.Millisecond, 300*time.Millisecond
				w.start("ctl1")
				time.Sleep(9 * time.Minute)
				h.set(func() { h.probeResults = c.says })
				w.must(h.fenceHost("compute-1"))
				took := w.firstRequest()
				if took < c.least || took > c.most {
					w.Errorf("the first request came after %v", took)
				}
				w.requireLatencyLogged(took)
			})
		})
	}
}

func TestAHostIsProbedWhileItsClaimIsWritten(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		h.probeTimeout = 300 * time.Millisecond
		w.start("ctl1").delayWrites(400 * time.Millisecond)
		w.must(h.fenceHost("compute-1"))
		if took := w.firstRequest(); took > 600*time.Millisecond { // one after the other, they take 800 ms
			w.Errorf("the first request came after %v", took)
		}
	})
}

func TestProbesFromBeforeASlowClaimAreRepeated(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		p := w.start("ctl1")
		p.delayWrites(2 * time.Second)
		w.must(h.fenceHost("compute-1"))
		time.Sleep(time.Second)
		p.delayWrites(0)
		h.pressButton("compute-1")
		w.awaitRecord("on", func(r record.Record) bool { return r.Power != record.PowerOff })
		if n := w.accepted(); n > 0 {
			w.Errorf("%d instances are evacuated from a running host", n)
		}
	})
}

func TestAnEvacuationWaitsForASilentNodeThatNovaCallsOtherwise(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.members.set(func(v *cluster.View) { v.Nodes["rack-7"] = cluster.Node{Remote: true, Online: true} })
		w.must(h.fenceHost("compute-1"))
		if took := w.firstRequest(); took < time.Minute || took > 61*time.Second {
			w.Errorf("the first request came after %v", took)
		}
	})
}

func TestAnEvacuationDoesNotWaitForAHostOfWhichNovaKnowsThatItIsDown(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Unclean: true} })
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		time.Sleep(5 * time.Minute)
		w.must(h.fenceHost("compute-1"))
		if took := w.firstRequest(); took > time.Second {
			w.Errorf("the first request came after %v", took)
		}
	})
}

func TestNoInstanceIsSentToAHostThatDiedAtTheSameTime(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Unclean: true} })
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("waiting for the other host", func(r record.Record) bool {
			return strings.Contains(r.Status.String(), "Nova would still schedule instances there")
		})
		time.Sleep(15 * time.Second)
		w.must(w.cloud.SetService("compute-2", nova.ServiceChange{ForcedDown: new(true)})) // the hook does
		w.must(h.fenceHost("compute-2"))
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase != record.Fenced && r.Phase != record.Evacuating })
		for _, m := range w.cloud.Migrations("compute-1") {
			if m.Dest != "compute-3" {
				w.Errorf("instance %s was sent to %q", m.Instance, m.Dest)
			}
		}
	})
}

func TestTheGuardHoldsAHostThatWasFencedBeforeTheOthersWereNoticed(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.guard = settings.Guard{Share: 50}
		w.start("ctl1")
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("waiting for the cluster's word", func(r record.Record) bool {
			return strings.Contains(r.Status.String(), "more hosts are unreachable")
		})
		time.Sleep(10 * time.Second)
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true} })
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard && r.Owner == "" })
		if n := w.cloud.Report().MostAccepted; n != 0 {
			w.Error("it was evacuated all the same")
		}
	})
}

// requireLatencyLogged fails unless the steps in the log add up to the time until the first request. They may lack the
// 20 ms that Nova takes to accept it.
func (w *world) requireLatencyLogged(all time.Duration) {
	w.Helper()
	time.Sleep(time.Second)
	sum, lines := time.Duration(0), 0
	for _, e := range w.log.AllEntries() {
		if !strings.HasPrefix(e.Message, "the first instance is sent") {
			continue
		}
		lines++
		for _, step := range []string{"read", "claim", "name", "guard", "nova"} {
			took, err := time.ParseDuration(fmt.Sprint(e.Data[step]))
			w.must(err)
			sum += took
		}
	}
	if lines != 1 || sum > all || all-sum > 22*time.Millisecond {
		w.Errorf("%d lines explain %v of %v", lines, sum, all)
	}
}

func TestWhoeverOnlyWaitsLeavesTheClusterAlone(t *testing.T) {
	for name, prepare := range map[string]func(w *world, h *fakePower){
		"there are no records": func(*world, *fakePower) {},
		"a host is held": func(w *world, h *fakePower) {
			w.must(h.fenceHost("compute-1"))
			w.must(w.operator().Hold(w.Context(), "compute-1", "an operator"))
			w.awaitRecord("left alone", func(r record.Record) bool { return r.OnHold() && r.Owner == "" })
		},
		"the guard holds a host": func(w *world, h *fakePower) {
			w.guard = settings.Guard{Hosts: 1}
			w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true} })
			w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
			w.must(h.fenceHost("compute-1"))
		},
		"a host is evacuated, and an operator powers it on": func(w *world, h *fakePower) {
			w.keepOff = true
			w.must(h.fenceHost("compute-1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, h *fakePower) {
				prepare(w, h)
				p := w.start("ctl1")
				p.OnClusterEvent(true) // an alert tells of its start
				time.Sleep(10 * time.Minute)
				cluster, records := w.members.count(), p.queries()
				time.Sleep(time.Hour)
				cluster, records = w.members.count()-cluster, p.queries()-records
				if cluster > 12 || records > 12 {
					w.Errorf("it asked the cluster %d times in an hour, and for the records %d times: %s", cluster, records, w.record().Encode())
				}
			})
		})
	}
}

func TestAChangeThatNobodyTellsOfIsFoundAllTheSame(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.noNotifications = true
		w.start("ctl1")
		time.Sleep(time.Second)
		w.fence()
		w.awaitEvacuated(5)
	})
}

func TestTheNextOwnerTakesOverAtOnce(t *testing.T) {
	for _, c := range []struct {
		name string
		late time.Duration // from the alert until the cluster shows the event
		most time.Duration
	}{
		{"the cluster is calm", 700 * time.Millisecond, 300 * time.Millisecond},
		{"it is busy, and shows a fencing late", 7500 * time.Millisecond, 1200 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 60, func(w *world) {
				w.members.latency = 15 * time.Millisecond
				w.start("ctl1")
				w.fence()
				w.awaitOwner()
				p := w.start("ctl2")
				p.OnClusterEvent(true)
				time.Sleep(20 * time.Second)
				w.running["ctl1"].kill()
				w.members.set(func(v *cluster.View) { v.Nodes["ctl1"] = cluster.Node{Unclean: true} })
				p.OnClusterEvent(true)
				time.Sleep(10 * time.Second)
				p.OnClusterEvent(true)
				time.Sleep(c.late)
				w.killController("ctl1")
				for died := time.Now(); w.record().Owner != "ctl2"; time.Sleep(time.Millisecond) {
					if time.Since(died) > c.most {
						w.Fatalf("nobody has taken over within %v", c.most)
					}
				}
			})
		})
	}
}

func TestAControllerThatDiesWithoutAnAlertIsFollowed(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		p := w.start("ctl2")
		p.OnClusterEvent(true)
		time.Sleep(5 * time.Second)
		w.killController("ctl1")
		w.awaitRecord("taken over", func(r record.Record) bool { return r.Owner == "ctl2" })
		w.awaitEvacuated(20)
	})
}
