package supervisor_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// objection is a way to say that somebody works on compute-1.
type objection struct {
	// clause is how status names it.
	clause string
	// chosen is true if it means that instances are to wait.
	chosen bool
	set    func(s *recoveringSite, on bool)
}

var objections = []objection{
	{"it is disarmed", true, func(s *recoveringSite, on bool) {
		if on {
			disarm(s)
		} else {
			s.must(s.records.Arm(s.Context(), record.Disarmed{Host: "compute-1"}))
		}
	}},
	{"the cluster is in maintenance mode", false, func(s *recoveringSite, on bool) {
		s.members.set(func(v *cluster.View) { v.MaintenanceMode = on })
	}},
	{"it is in maintenance mode", false, func(s *recoveringSite, on bool) {
		s.setNode("compute-1", cluster.Node{Remote: true, MaintenanceMode: on})
	}},
	{"it is in standby", false, func(s *recoveringSite, on bool) {
		s.setNode("compute-1", cluster.Node{Remote: true, Standby: on})
	}},
	{"its connection is stopped", false, func(s *recoveringSite, on bool) {
		s.configure("compute-1", func(c *cluster.Cover) { c.Connection.Stopped = on })
	}},
}

// apply makes or lifts the objection. Every supervisor notices that the CIB has changed.
func (o objection) apply(s *recoveringSite, on bool) {
	o.set(s, on)
	s.configure("compute-1", func(*cluster.Cover) {})
}

// eachObjection runs test for each objection, on a site of its own.
func eachObjection(t *testing.T, test func(s *recoveringSite, o objection)) {
	for _, o := range objections {
		t.Run(o.clause, func(t *testing.T) { newRecoveringSite(t, func(s *recoveringSite) { test(s, o) }) })
	}
}

// expectNamed fails unless the record names the objection, and the instances that are down. Only those page.
func (o objection) expectNamed(s *recoveringSite, instancesDown bool) {
	s.Helper()
	r := s.record()
	text, pages := r.Status.String(), status.OfRecord(r, nil).NeedsOperator(time.Now())
	if !strings.Contains(text, o.clause) || strings.Contains(text, "down") != instancesDown ||
		pages != (instancesDown && !o.chosen) {
		s.Errorf("it pages: %v; %s", pages, r.Encode())
	}
}

// failWithItsBMC has compute-1 fenced, and returns when its first power-on has failed.
func (s *recoveringSite) failWithItsBMC() {
	s.Helper()
	s.fakePower.set(func() { s.fakePower.switchErr = errors.New("no route") })
	s.must(s.fakePower.fenceHost("compute-1"))
	s.awaitReason(record.ReasonPowerOn)
}

func (s *recoveringSite) repairBMC() { s.fakePower.set(func() { s.fakePower.switchErr = nil }) }

var once = []string{"compute-1"}

func TestVetoKeepsAnEvacuatedHostOff(t *testing.T) {
	eachObjection(t, func(s *recoveringSite, o objection) {
		s.supervise()
		s.failWithItsBMC()
		o.apply(s, true)
		s.repairBMC()
		time.Sleep(20 * time.Minute)
		s.expectPower(nil, nil)
		o.expectNamed(s, false)
		o.apply(s, false)
		s.awaitReturn()
		s.expectPower(once, nil)
	})
}

func TestAdmitOverrulesAVetoForWhichInstancesWait(t *testing.T) {
	eachObjection(t, func(s *recoveringSite, o objection) {
		s.addInstance(novasim.Batch{VMState: "paused"})
		s.supervise()
		s.failWithItsBMC()
		o.apply(s, true)
		s.repairBMC()
		time.Sleep(25 * time.Minute)
		o.expectNamed(s, true)
		s.must(s.operator().Admit(s.Context(), "compute-1"))
		s.expectPower(once, nil)
	})
}

// The manual: "Before you work on the machine, run nova-evac hold HOST."
func TestHoldKeepsAnEvacuatedHostOff(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.failWithItsBMC()
		s.must(s.operator().Hold(s.Context(), "compute-1", "new fans"))
		s.repairBMC()
		time.Sleep(20 * time.Minute)
		s.expectPower(nil, nil)
		objection{clause: "new fans", chosen: true}.expectNamed(s, false)
		s.must(s.operator().Resume(s.Context(), "compute-1"))
		s.awaitReturn()
		s.expectPower(once, nil)
	})
}

func TestHoldOfAHostWhosePurgeIsDue(t *testing.T) {
	for name, end := range map[string]func(w *world){
		"the broker returns": func(w *world) {
			w.cloud.SetBrokerAccess(novasim.BrokerReachable)
			time.Sleep(10 * time.Minute)
			w.requirePoweredOn(0)
			w.must(w.operator().Resume(w.Context(), "compute-1"))
		},
		"the operator purges the queue": func(w *world) {
			w.requireAdmitRefused(record.PurgeCommand + " compute.compute-1")
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"}))
			o := w.operator()
			o.PurgeConfirmed = map[string]bool{"compute-1": true}
			w.must(o.Admit(w.Context(), "compute-1"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, _ *fakePower) {
				w.withBroker()
				w.cloud.SetBrokerAccess(novasim.BrokerUnreachable)
				w.start("ctl1")
				w.dieWithQueuedRequests()
				w.awaitRecord("waiting for a purge", asksForPurge)
				w.must(w.operator().Hold(w.Context(), "compute-1", ""))
				time.Sleep(time.Minute)
				end(w)
				w.awaitReturn()
				w.requirePoweredOn(1)
				w.requireNoViolations()
			})
		})
	}
}

func TestHoldOfAHostsSecondRecordKeepsItOff(t *testing.T) {
	simulateWithPower(t, 0, func(w *world, _ *fakePower) {
		w.cutPower("compute-1")
		for _, name := range []string{"compute-1", "compute-1.example.org"} {
			r := record.NewlyFenced(name, "compute-1", record.Stamp{At: time.Now()}).Finished(time.Now())
			_, err := w.records.Create(w.Context(), r)
			w.must(err)
			time.Sleep(time.Second)
		}
		w.must(w.operator().Hold(w.Context(), "compute-1.example.org", ""))
		w.start("ctl1")
		time.Sleep(10 * time.Minute)
		w.requirePoweredOn(0)
	})
}

func TestHeldHostThatSomebodyBootsPassesItsGate(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, _ *fakePower) {
		w.withBroker()
		w.refence, w.keepOff = false, true
		w.start("ctl1")
		w.dieWithQueuedRequests()
		w.awaitRecord("evacuated", isFinished)
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		time.Sleep(10 * time.Minute)
		w.bootBehindGate("compute-1")
		w.awaitReturn()
		w.requireNoViolations()
	})
}

func TestVetoIsReadAfreshBeforeAPowerOn(t *testing.T) {
	newRecoveringSite(t, func(s *recoveringSite) {
		s.supervise()
		s.failWithItsBMC()
		time.Sleep(20 * time.Second)
		s.site.mu.Lock() // no supervisor is told
		s.config.Nodes["compute-1"] = cluster.Cover{Plug: "compute-1", Hooked: true,
			Connection: cluster.Connection{Stopped: true}}
		s.site.mu.Unlock()
		s.repairBMC()
		time.Sleep(2 * time.Minute)
		s.expectPower(nil, nil)
	})
}

func TestVetoLeavesAHostAloneThatDoesNotBoot(t *testing.T) {
	eachObjection(t, func(s *recoveringSite, o objection) {
		s.changeHost("compute-1", novasim.HostChange{Burnt: new(true)})
		s.setCapacity(1)
		s.supervise()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
		o.apply(s, true)
		time.Sleep(25 * time.Minute)
		s.expectPower(once, nil)
		o.expectNamed(s, true)
		o.apply(s, false)
		time.Sleep(17 * time.Minute)
		if n := s.timesFenced(); n != 1 {
			s.Errorf("%d fencings after the veto's end", n)
		}
	})
}

func TestInstancesDoNotWaitForAHostThatAVetoKeepsOff(t *testing.T) {
	eachObjection(t, func(s *recoveringSite, o objection) {
		s.setCapacity(1)
		s.supervise()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.awaitRecord("failing", func(r record.Record) bool { return r.Failed > 0 })
		o.apply(s, true)
		time.Sleep(3 * time.Minute)
		if r := s.record(); r.Skipped > 0 || !r.Unfinished() {
			s.Errorf("they are no longer retried: %s", r.Encode())
		}
		s.setCapacity(0)
		s.requireMovedWithin(6 * time.Minute)
	})
}

func TestNoVetoLetsAHostBootInTheMiddleOfItsEvacuation(t *testing.T) {
	eachObjection(t, func(s *recoveringSite, o objection) {
		s.fakePower.computeAtPowerOn = "held"
		for range 40 {
			s.addInstance(novasim.Batch{})
		}
		s.supervise()
		s.must(s.fakePower.fenceHost("compute-1"))
		s.firstRequest()
		o.apply(s, true)
		time.Sleep(15 * time.Second)
		s.fakePower.pressButton("compute-1")
		s.awaitRecord("fenced again", func(r record.Record) bool { return r.Gen == 2 })
		s.expectPower(nil, once)
	})
}

func TestMaintenanceModeDoesNotLetAHostBootWithADeadOwnersRequests(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		h.set(func() { h.computeAtPowerOn, h.booting = "held", true })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(2 * time.Second)
		w.killController("ctl1")
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = true })
		w.powerOnManually()
		w.delay = time.Minute
		w.start("ctl2")
		time.Sleep(15 * time.Second)
		w.requireFencedAgain(1)
	})
}

func TestHostInStandbyMayBootBeforeAnyRequest(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		h.computeAtPowerOn, w.delay = "held", 21*time.Second
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Standby: true} })
		time.Sleep(20 * time.Second)
		h.pressButton("compute-1")
		time.Sleep(5 * time.Minute)
		if w.timesFenced() > 0 || w.accepted() > 0 {
			w.Errorf("%d fencings, %d evacuations", w.timesFenced(), w.accepted())
		}
	})
}

// That is when an operator would open the machine, to find out why it has failed.
func TestHostThatShutsDownSoonAfterItsReturnStaysOff(t *testing.T) {
	for _, after := range []time.Duration{time.Minute, 2 * time.Minute, 4 * time.Minute} {
		t.Run(after.String(), func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.supervise()
				s.setNode("compute-1", cluster.Node{Remote: true, Unclean: true})
				s.must(s.fakePower.fenceHost("compute-1"))
				s.setNode("compute-1", cluster.Node{Remote: true})
				s.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
				time.Sleep(50 * time.Second)
				s.connect("compute-1")
				s.awaitReturn()
				time.Sleep(after)
				s.shutDown("compute-1")
				time.Sleep(2 * time.Minute)
				s.must(s.fakePower.fenceHost("compute-1"))
				time.Sleep(5 * time.Minute)
				if s.expectPower(once, nil); !s.record().ShutDown {
					s.Errorf("%s", s.record().Encode())
				}
			}, func(c *novasim.Config) { c.BootTime = time.Minute })
		})
	}
}
