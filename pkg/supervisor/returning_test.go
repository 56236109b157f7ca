package supervisor_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// bootHost switches compute-1 on, and starts its nova-compute.
func (w *world) bootHost() {
	w.Helper()
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "on"}))
}

// service is compute-1's, as Nova shows it.
func (w *world) service() nova.Service {
	w.Helper()
	services, err := novasim.Direct{Cloud: w.cloud}.Services(w.Context())
	w.must(err)
	return services[0]
}

// returnToService waits until the record is gone, and returns how long that took.
func (w *world) awaitReturn() time.Duration {
	w.Helper()
	began := time.Now()
	for range 10 * 60 * 20 {
		all, err := w.records.Query(w.Context())
		w.must(err)
		if len(all) == 0 {
			for _, b := range w.cloud.Report().Breaches {
				w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
			}
			return time.Since(began)
		}
		time.Sleep(50 * time.Millisecond)
	}
	w.Fatalf("not let in: %+v, %+v", w.record(), w.service())
	return 0
}

func TestAHostThatIsBackIsLetIn(t *testing.T) {
	simulate(t, 5, func(w *world) {
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		w.fence()
		w.awaitEvacuated(5)
		r := w.awaitRecord("waiting for nova-compute", func(r record.Record) bool {
			return strings.Contains(r.Status.String(), "its nova-compute is not running")
		})
		time.Sleep(time.Hour)
		if now := w.record(); now.Updated != r.Updated || !w.service().ForcedDown {
			w.Errorf("an hour of nothing has changed the record to %s", now.Encode())
		}
		w.bootHost()
		took := w.awaitReturn()
		if s := w.service(); !s.Up || !s.Enabled || s.ForcedDown || s.DisabledReason != "" {
			w.Errorf("%+v", s)
		}
		if took > time.Minute {
			w.Errorf("it took %v", took)
		}
		// Nothing is left of this fencing: the next one begins with generation 1.
		time.Sleep(time.Minute)
		w.fence()
		w.awaitRecord("evacuated again", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Gen == 1 })
	})
}

func TestAnotherSupervisorLetsAHostInWhenTheFirstCannotReachNova(t *testing.T) {
	simulate(t, 5, func(w *world) {
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		w.fence()
		w.awaitEvacuated(5)
		first := w.running["ctl1"]
		first.isolate(true)
		w.bootHost()
		if took := w.awaitReturn(); took > 2*time.Minute {
			w.Errorf("it took %v", took)
		}
	})
}

func TestAnOperatorsDisableOutlivesTheReturn(t *testing.T) {
	simulate(t, 5, func(w *world) {
		disabled, reason := "disabled", "disk is being replaced"
		w.must(w.cloud.SetService("compute-1", nova.ServiceChange{Status: &disabled, DisabledReason: &reason}))
		w.start("ctl1")
		w.fence()
		w.awaitEvacuated(5)
		w.bootHost()
		w.awaitReturn()
		if s := w.service(); !s.Up || s.Enabled || s.ForcedDown || s.DisabledReason != reason {
			w.Errorf("%+v", s)
		}
	})
}

func TestAHostThatWasOnTooEarlyHasToBeRestarted(t *testing.T) {
	simulate(t, 12, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		w.bootHost() // Nova marks open evacuations as completed, and later as done
		w.awaitEvacuated(12)
		w.awaitRecord("saying what to do", func(r record.Record) bool {
			return r.Phase == record.Returning && r.Status.Reason == record.ReasonEvacuationsOpen
		})
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "kill"}))
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "start"}))
		w.awaitReturn()
	})
}

func TestAHostThatIsNotInTheClusterAgainIsNotLetIn(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true} })
		w.start("ctl1")
		w.fence()
		w.awaitEvacuated(5)
		w.bootHost()
		w.awaitRecord("waiting for the cluster", func(r record.Record) bool { return strings.Contains(r.Status.String(), "not online in the cluster") })
		time.Sleep(10 * time.Minute)
		if !w.service().ForcedDown {
			w.Error("it was forced up")
		}
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Online: true} })
		w.awaitReturn()
	})
}

func TestAnOwnerThatDiesWhileAHostReturnsIsFollowed(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitEvacuated(5)
		w.bootHost()
		w.awaitRecord("returning", func(r record.Record) bool { return r.Phase == record.Returning && r.Owner == "ctl1" })
		w.killController("ctl1")
		w.start("ctl2")
		w.awaitReturn()
	})
}

func TestAnOperatorCanHaveTheLastWordOnAReturn(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.manualReturn = true
		w.start("ctl1")
		w.fence()
		w.awaitEvacuated(5)
		w.bootHost()
		w.awaitReason(record.ReasonAwaitingAdmit)
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		w.awaitReturn()
		if s := w.service(); !s.Up || !s.Enabled {
			w.Errorf("%+v", s)
		}
	})
}

func TestARecordThatIsThereAgainAfterTheReturnIsDeleted(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		w.awaitOwner()
		past := w.records.Copy()
		w.awaitEvacuated(20)
		w.bootHost()
		w.awaitReturn()
		time.Sleep(5 * time.Second)
		w.records.Restore(past)
		w.awaitReturn()
		if s := w.service(); !s.Up || !s.Enabled {
			w.Errorf("a host that is alive was forced down: %+v", s)
		}
	})
}

// ---- the guard

func TestAnEvacuationBeginsWhenItsDelayIsOver(t *testing.T) {
	simulate(t, 12, func(w *world) {
		w.delay = time.Minute
		w.start("ctl1")
		w.fence()
		fenced := time.Now()
		w.awaitReason(record.ReasonDelay)
		// The next owner waits for the rest of the delay, and then until no request of the dead owner can take effect.
		w.running["ctl1"].kill()
		w.killController("ctl1")
		w.start("ctl2")
		for w.accepted() == 0 && time.Since(fenced) < 3*time.Minute {
			time.Sleep(time.Second)
		}
		if waited := time.Since(fenced); waited < 2*time.Minute || waited > 2*time.Minute+20*time.Second {
			w.Errorf("the first was sent %v after the fencing", waited)
		}
		w.awaitEvacuated(12)
	})
}

func TestTheGuardHoldsWhatIsNewAndLetsItGo(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.guard = settings.Guard{Share: 50}
		w.members.set(func(v *cluster.View) {
			for _, host := range []string{"compute-1", "compute-2"} { // 2 of 3
				v.Nodes[host] = cluster.Node{Remote: true, Unclean: host == "compute-2"}
			}
		})
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		r := w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard && r.Owner == "" })
		if r.Phase != record.Fenced ||
			!strings.Contains(r.Status.String(),
				"2 of 3 compute hosts are down (compute-1, compute-2); the limit is 50% (storm_share)") {
			w.Errorf("%s", r.Encode())
		}
		time.Sleep(10 * time.Minute)
		if n := w.cloud.Report().MostAccepted; n != 0 {
			w.Error("it was evacuated all the same")
		}
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Online: true} })
		w.awaitEvacuated(5)
	})
}

func TestNothingBeginsRightAfterAStorm(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.guard = settings.Guard{Share: 50, Cooldown: 5 * time.Minute}
		w.members.set(func(v *cluster.View) {
			v.Nodes["compute-1"], v.Nodes["compute-2"] = cluster.Node{Remote: true}, cluster.Node{Remote: true}
		})
		w.start("ctl1")
		w.fence()
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard })
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Online: true} })
		w.awaitRecord("told why", func(r record.Record) bool {
			return strings.Contains(r.Status.String(), "5m after the storm has ended (storm_delay)")
		})
		time.Sleep(4 * time.Minute)
		w.killController("ctl1")
		w.start("ctl2") // it has not seen the storm
		time.Sleep(4 * time.Minute)
		if n := w.cloud.Report().MostAccepted; n != 0 {
			w.Error("it was evacuated at once")
		}
		w.awaitEvacuated(5)
	})
}

func TestAHoldStandsWhoseAnswerIsLate(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.guard = settings.Guard{Hosts: 1}
		p := w.start("ctl1")
		w.fence()
		w.awaitRecord("claimed", func(r record.Record) bool { return r.Owner == "ctl1" })
		p.delayWrites(2 * time.Second) // the supervisor reads what it wrote before the write returns
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true} })
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard })
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if r := w.record(); r.Hold != record.HeldByGuard || r.Owner != "" {
				w.Fatalf("it was claimed again: %s", r.Encode())
			}
		}
	})
}

func TestAnOperatorOverrulesTheGuard(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.guard = settings.Guard{Hosts: 1}
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true} })
		w.start("ctl1")
		w.fence()
		w.awaitRecord("held", func(r record.Record) bool {
			return r.Hold == record.HeldByGuard && strings.Contains(r.Status.String(), "the limit is 1 (storm_hosts)")
		})
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		w.awaitEvacuated(5)
	})
}

func TestAClusterInMaintenanceModeBeginsNothing(t *testing.T) {
	simulate(t, 12, func(w *world) {
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = true })
		w.start("ctl1")
		w.fence()
		w.awaitReason(record.ReasonMaintenance)
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = false })
		w.awaitOwner()
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = true }) // an evacuation that is in progress goes on
		w.awaitEvacuated(12)
	})
}

func TestAShellThatWorksItselfGoesOnToo(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.only = func(r record.Record) bool { return r.Host == "compute-1" }
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = true })
		w.start("ctl1")
		w.fence()
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard })
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = false })
		w.awaitEvacuated(5)
		w.bootHost()
		time.Sleep(time.Hour)
		if r := w.record(); r.Phase != record.Evacuated {
			w.Errorf("it lets the host in, which is the supervisors' work: %s", r.Encode())
		}
	})
}

// ---- the operator

func (w *world) operator() operator.Commands {
	return operator.Commands{Records: w.records, Nova: novasim.Direct{Cloud: w.cloud}, Now: time.Now, Members: w.members, APITimeout: time.Minute}
}

func TestAHostIsHeldInTheMiddleAndResumed(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		w.must(w.operator().Hold(w.Context(), "compute-1", "an operator"))
		r := w.awaitRecord("without an owner", func(r record.Record) bool { return r.Owner == "" })
		time.Sleep(time.Minute)
		evacuated := w.cloud.Report().Evacuated
		time.Sleep(10 * time.Minute)
		if now := w.cloud.Report().Evacuated; now != evacuated || now == 20 || !strings.Contains(r.Status.String(), "(an operator)") {
			w.Errorf("%d, later %d of 20 instances have left; %s", evacuated, now, r.Encode())
		}
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		w.awaitEvacuated(20)
		for what, err := range map[string]error{
			"it is not held":     w.operator().Resume(w.Context(), "compute-1"),
			"there is no record": w.operator().Hold(w.Context(), "compute-2", "an operator"),
		} {
			if err == nil || !strings.Contains(err.Error(), what) {
				w.Errorf("%v, expected %s", err, what)
			}
		}
	})
}

func TestAForgottenHostStaysAsItIs(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.fence()
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		w.start("ctl1")
		w.must(w.operator().Forget(w.Context(), "compute-1"))
		time.Sleep(10 * time.Minute) // the marker in Nova must not bring the record back
		all, err := w.records.Query(w.Context())
		w.must(err)
		s := w.service()
		if len(all) != 0 || !s.ForcedDown || s.Enabled || s.DisabledReason != nova.DisownedReason || w.cloud.Report().Evacuated == 20 {
			w.Errorf("%+v, %+v", all, s)
		}
	})
}

// requireAdmitRefused has an operator admit compute-1, which cannot be returned to service yet. It fails unless the
// command says why.
func (w *world) requireAdmitRefused(why string) {
	w.Helper()
	if err := w.operator().Admit(w.Context(), "compute-1"); err == nil || !strings.Contains(err.Error(), why) {
		w.Errorf("admit: %v, expected: %s", err, why)
	}
}

// Instances that are on their way arrive first: a start of the host's nova-compute would destroy their disks there.
func TestAnAdmittedHostKeepsWhatWasNotSent(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		for w.accepted() == 0 { // none is done yet
			time.Sleep(100 * time.Millisecond)
		}
		w.requireAdmitRefused("its nova-compute is not running")
		r := w.record()
		if s := w.service(); !s.ForcedDown || r.Phase != record.Evacuated || r.Hold != "" || r.Request != "" || r.Done != 4 || r.Skipped != 16 {
			w.Errorf("%s, %+v", r.Encode(), s)
		}
		w.bootHost()
		w.awaitReturn()
		if on := w.cloud.Report().OnHost["compute-1"]; on != 16 {
			w.Errorf("%d instances run there", on)
		}
	})
}

// The guests run on other hosts, but Nova still has the instances on this one. If one was started here, it would run
// twice.
func TestAHostIsNotAdmittedWhereNovaHasMissedAnArrival(t *testing.T) {
	simulate(t, 4, func(w *world) {
		w.start("ctl1")
		w.fence()
		for len(w.guests(w.cloud.State().Instances[0].ID)) == 0 {
			time.Sleep(10 * time.Millisecond)
		}
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Database: "freeze"}))
		time.Sleep(10 * time.Second)
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Database: "thaw"}))
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		w.bootHost() // the start of its nova-compute completes the evacuations in Nova
		w.requireAdmitRefused("starting on other hosts")
		for _, b := range w.cloud.Report().Breaches {
			w.Errorf("%s: %s: %s", b.Kind, b.Instance, b.What)
		}
	})
}

func TestAHostIsAdmittedInTheMiddleOnlyWhenItIsOn(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitRecord("in part done", func(r record.Record) bool { return r.Done > 2 })
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		w.requireAdmitRefused("its nova-compute is not running")
		if r := w.record(); r.Phase != record.Evacuated || r.Hold != "" { // a gate has to let nova-compute start
			w.Errorf("%s", r.Encode())
		}
		w.bootHost()
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		if s := w.service(); !s.Up || !s.Enabled || s.ForcedDown {
			w.Errorf("%+v", s)
		}
		if found, err := w.operator().Find(w.Context(), "compute-1"); err != nil || found[0].Service.Host != "compute-1" {
			w.Errorf("%+v, %v", found, err)
		}
		if err := w.operator().Hold(w.Context(), "compute-1", ""); !errors.Is(err, operator.ErrNoRecord) {
			w.Error(err)
		}
	})
}

// The operator says it once. When its nova-compute has started, the host is returned to service with the instances that
// are still on it.
func TestAHostWhoseNovaComputeDoesNotStartYetIsLetInLater(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		w.start("ctl1")
		h.computeAtPowerOn = "held"
		w.fence()
		w.awaitRecord("in part done", func(r record.Record) bool { return r.Done > 2 })
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		w.requireAdmitRefused("its nova-compute is not running")
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "start"}))
		w.awaitReturn()
		if s := w.service(); !s.Up || !s.Enabled || s.ForcedDown || w.cloud.Report().Evacuated == 20 {
			w.Errorf("%+v", s)
		}
	})
}

// When the host's nova-compute starts, it destroys the guest of each instance that was evacuated from there.
func TestAHostIsNotPoweredOnWhileAnInstanceIsOnItsWayToAHostThatHasDied(t *testing.T) {
	simulateWithPower(t, 4, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.fence()
		for w.accepted() < 4 {
			time.Sleep(100 * time.Millisecond)
		}
		w.must(w.operator().Hold(w.Context(), "compute-1", ""))
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{Power: "off"}))
		}
		time.Sleep(time.Hour)
		w.requireAdmitRefused("4 starting on other hosts")
		if ons, _, _ := h.calls(); len(ons) > 0 {
			w.Errorf("these were powered on: %v", ons)
		}
	})
}

func TestForgetRefusesAHostWhoseOwnerHasDied(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.fenceAndKillOwner()
		if err := w.operator().Forget(w.Context(), "compute-1"); err == nil {
			w.Error("the host is forgotten, although requests of its owner may still take effect")
		}
	})
}

// The host must not be on when a request of its dead owner takes effect.
func TestAHostIsAdmittedWhenNoRequestOfItsDeadOwnerCanTakeEffect(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.fenceAndKillOwner()
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{RebuildTime: "5m"})) // the instance is still on its way
		}
		late := time.AfterFunc(w.operator().APITimeout-time.Second, func() {
			for _, i := range w.cloud.State().Instances {
				if i.Host == "compute-1" {
					w.must(novasim.Direct{Cloud: w.cloud}.Evacuate(w.Context(), i.ID, ""))
					return
				}
			}
		})
		defer late.Stop()
		w.requireAdmitRefused("starting on other hosts")
	})
}

// A request that waits for a backup's lock takes effect when the lock is gone, however long that takes.
func TestAHostIsNotAdmittedWhileARequestOfItsDeadOwnerMayHangInNova(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.fenceAndKillOwner()
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "freeze"}))
		w.requireAdmitRefused("The supervisors continue")
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Writes: "thaw"}))
	})
}

// An operator has run 'pcs cluster node remove ctl1 --force' while ctl1 was evacuating a host.
func TestAnOperatorsWordFreesAHostWhoseOwnerIsNoNodeAnyMore(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		w.killController("ctl1")
		w.members.set(func(v *cluster.View) { delete(v.Nodes, "ctl1") })
		w.start("ctl2")
		r := w.awaitRecord("named", func(r record.Record) bool {
			return strings.Contains(r.Status.String(), "ctl1 was removed from the cluster")
		})
		if !strings.Contains(r.Status.String(), "nova-evac resume compute-1") {
			w.Errorf("it does not say what to do: %s", r.Status)
		}
		time.Sleep(10 * time.Minute)
		if now := w.record(); now.Owner != "ctl1" {
			w.Errorf("taken over without a word: %s", now.Encode())
		}
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		w.awaitEvacuated(20)
	})
}

func TestAnOwnerThatTheClusterKnowsIsNotTakenTheHostFrom(t *testing.T) {
	simulate(t, 20, func(w *world) {
		w.start("ctl1")
		w.fence()
		w.awaitOwner()
		if err := w.operator().Resume(w.Context(), "compute-1"); err == nil || !strings.Contains(err.Error(), "not held") {
			w.Errorf("%v", err)
		}
		w.awaitEvacuated(20)
	})
}

// The other host's evacuation may wait for this one in turn, because a guest may run here.
func TestAHostReturnsAlthoughTheEvacuationOfAnotherOneStillPointsToIt(t *testing.T) {
	simulate(t, 2, func(w *world) {
		others, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-2"})
		w.must(err)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "kill"}))
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		down := true
		w.must(w.cloud.SetService("compute-2", nova.ServiceChange{ForcedDown: &down}))
		w.must(novasim.Direct{Cloud: w.cloud}.Evacuate(w.Context(), others[0], "compute-1"))
		time.Sleep(time.Second)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Queue: "purge"}))
		_, _, err = store.NoteFenced(w.Context(), w.records, "compute-2", "", record.Stamp{At: time.Now()})
		w.must(err)
		w.must(w.operator().Hold(w.Context(), "compute-2", ""))
		w.start("ctl1")
		w.fence()
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		w.bootHost()
		w.awaitRecord("waiting for that one", func(r record.Record) bool {
			return r.Status.Reason == record.ReasonInboundInstance
		})
		time.Sleep(5 * time.Minute)
		if w.service().Up {
			w.Errorf("it did not wait")
		}
		w.awaitRecord("let in", func(r record.Record) bool { return r.Host == "" })
	})
}

// A supervisor has claimed a record of an unknown host to forget it, and has died.
func TestForgetOfAnUnknownHostSurvivesItsOwner(t *testing.T) {
	simulate(t, 1, func(w *world) {
		now := time.Now()
		r := record.NewlyFenced("blade-17", "", record.Stamp{At: now}).Held(record.HeldByName, record.Status{}, now)
		_, err := w.records.Create(w.Context(), r.WithRequest(record.RequestForget, now).WithOwner("ctl1", now))
		w.must(err)
		w.start("ctl1")
		w.awaitReturn()
	})
}

// Without that mark the host would count as lost, and be fenced again.
func TestForgetBeforeTheEvacuationLeavesTheHostForcedDown(t *testing.T) {
	simulate(t, 1, func(w *world) {
		now := time.Now()
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		r := record.NewlyFenced("compute-1", "", record.Stamp{At: now})
		_, err := w.records.Create(w.Context(), r.WithRequest(record.RequestForget, now))
		w.must(err)
		w.start("ctl1")
		w.awaitReturn()
		if h := w.cloud.Host("compute-1"); !h.ForcedDown || w.accepted() > 0 {
			t.Errorf("%d evacuations; %+v", w.accepted(), h)
		}
	})
}
