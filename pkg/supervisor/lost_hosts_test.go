package supervisor_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// simulateUnfenceable is simulateWithPower, with three supervisors. The BMC of compute-1 is dead.
func simulateUnfenceable(t *testing.T, n int, test func(w *world)) {
	t.Helper()
	simulateWithPower(t, n, func(w *world, _ *fakePower) {
		w.coverage = func(context.Context) (cluster.Coverage, error) {
			return cluster.Coverage{Nodes: map[string]cluster.Cover{"compute-1": {Plug: "compute-1", Hooked: true}}}, nil
		}
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		time.Sleep(time.Minute)
		test(w)
	})
}

// fencingHistory is a fencing history to which a test adds.
type fencingHistory struct {
	mu    sync.Mutex
	all   []cluster.Fencing // the latest fencing first
	reads int
}

// orElse returns the history, or other if no fencing was added.
func (f *fencingHistory) orElse(other []cluster.Fencing) []cluster.Fencing {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reads++
	if f.all == nil {
		return other
	}
	return f.all
}

// add has a fencing of compute-1 end now.
func (f *fencingHistory) add(one cluster.Fencing) {
	f.mu.Lock()
	defer f.mu.Unlock()
	one.Target, one.Completed = "compute-1", time.Now()
	f.all = append([]cluster.Fencing{one}, f.all...)
}

// set replaces the history.
func (f *fencingHistory) set(all ...cluster.Fencing) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.all = all
}

// takeReads returns how often the history was read since the last call.
func (f *fencingHistory) takeReads() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := f.reads
	f.reads = 0
	return n
}

// endFencing has a fencing of compute-1 end, and an alert of Pacemaker tell each supervisor.
func (w *world) endFencing(f cluster.Fencing) {
	w.history.add(f)
	for _, p := range w.running {
		p.OnClusterEvent(true)
		p.OnFencingEnded()
	}
	synctest.Wait()
	time.Sleep(time.Second)
}

// loseHost has compute-1 lose its power, and the cluster its connection to it.
func (w *world) loseHost() {
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Unclean: true} })
	time.Sleep(30 * time.Second)
}

// shownHost returns compute-1 as all supervisors show it, or an empty host if they show none.
func (w *world) shownHost() status.Host {
	w.Helper()
	var shown []status.Host
	for _, p := range w.running {
		shown = append(shown, p.Status()...)
	}
	switch {
	case len(shown) == 0:
		return status.Host{}
	case len(shown) != len(w.running):
		w.Errorf("not all supervisors show it: %+v", shown)
	}
	return shown[0]
}

func TestAHostThatCannotBeFencedIsNamedAndEvacuatedWhenAHumanHasConfirmed(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		w.loseHost()
		w.endFencing(cluster.Fencing{Failed: true})
		if h := w.shownHost(); h.Phase != status.Unfenced || h.Total != 12 || !strings.HasSuffix(h.WaitingFor, "stonith_admin --confirm=compute-1") {
			w.Errorf("a second after its fencing has failed: %+v", h)
		}
		time.Sleep(5 * time.Minute)
		if r := w.record(); r.Phase != "" {
			w.Errorf("nobody has confirmed: %+v", r)
		}
		w.endFencing(cluster.Fencing{Confirmed: true})
		w.endFencing(cluster.Fencing{Failed: true}) // Pacemaker has tried again
		if r := w.awaitEvacuated(12); r.Gen != 1 {
			w.Errorf("%+v", r)
		}
		time.Sleep(10 * time.Second)
		if h := w.shownHost(); h.Phase == status.Unfenced || h.Done != 12 {
			w.Errorf("afterwards: %+v", h)
		}
	})
}

func TestProbesFromBeforeAFencingDoNotProveThatTheHostIsOff(t *testing.T) {
	simulateUnfenceable(t, 3, func(w *world) {
		w.fakePower.set(func() { w.fakePower.probeResults = map[string]cluster.ProbeResult{"compute-1": cluster.Unreachable} })
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Unclean: true} })
		w.endFencing(cluster.Fencing{Failed: true})
		time.Sleep(time.Minute)
		// Its network is back. The fence device reports success, and cuts nothing.
		w.fakePower.set(func() { w.fakePower.probeResults = nil })
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now()})
		w.must(err)
		w.awaitRecord("on", func(r record.Record) bool { return r.Power != record.PowerOff })
		if n := w.accepted(); n > 0 {
			w.Errorf("%d instances are evacuated from a running host", n)
		}
	})
}

func TestAHostThatIsConfirmedAtOnceIsEvacuatedWhenNovaMissesIt(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		w.loseHost()
		w.endFencing(cluster.Fencing{Failed: true})
		w.endFencing(cluster.Fencing{Confirmed: true})
		if r := w.record(); r.Phase != "" {
			w.Errorf("Nova has it up still: %+v", r)
		}
		w.awaitEvacuated(12)
	})
}

func TestAHostThatAnswersIsLeftAloneWhateverAHumanHasConfirmed(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Unclean: true} })
		w.endFencing(cluster.Fencing{Failed: true})
		w.endFencing(cluster.Fencing{Confirmed: true})
		time.Sleep(10 * time.Minute)
		if h := w.shownHost(); h.Phase != status.Unfenced || !strings.Contains(h.WaitingFor, "but it still responds") {
			w.Errorf("%+v", h)
		}
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Online: true} })
		time.Sleep(20 * time.Second)
		if h := w.shownHost(); h.Host != "" {
			w.Errorf("it is back, and is still shown: %+v", h)
		}
		// The host dies again. The old confirmation does not count.
		w.loseHost()
		time.Sleep(10 * time.Minute)
		if h := w.shownHost(); h.Cause != status.Lost || w.record().Phase != "" || w.cloud.Report().MostAccepted > 0 {
			w.Errorf("its old confirmation counts: %+v, %+v", h, w.record())
		}
	})
}

func TestWithoutQuorumNobodyRecordsAHostThatAHumanHasConfirmed(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		w.loseHost()
		w.endFencing(cluster.Fencing{Failed: true})
		time.Sleep(2 * time.Minute)
		w.members.set(func(v *cluster.View) { v.Quorum = false })
		w.endFencing(cluster.Fencing{Confirmed: true})
		time.Sleep(5 * time.Minute)
		if h := w.shownHost(); h.Phase != status.Unfenced || w.record().Phase != "" {
			w.Errorf("%+v, %+v", h, w.record())
		}
		w.members.set(func(v *cluster.View) { v.Quorum = true })
		w.awaitEvacuated(12)
	})
}

func TestASecondTryThatSucceedsClearsTheWarning(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		w.loseHost()
		w.endFencing(cluster.Fencing{Failed: true})
		w.endFencing(cluster.Fencing{})
		if h := w.shownHost(); h.Host != "" {
			w.Errorf("%+v", h)
		}
		if r := w.record(); r.Phase != "" {
			w.Errorf("a success of a device is a proof: %+v", r)
		}
	})
}

func TestFencingsThatAreRefusedWithoutAPauseAreNoLoad(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		w.loseHost()
		w.history.takeReads()
		for range 200 {
			w.history.add(cluster.Fencing{Failed: true})
			for _, p := range w.running {
				p.OnFencingEnded()
			}
			time.Sleep(50 * time.Millisecond)
		}
		if n := w.history.takeReads() / len(w.running); n < 10 || n > 21 {
			w.Errorf("each supervisor has read the history %d times in 10 s", n)
		}
	})
}

// withoutFencing is simulateUnfenceable after an operator has switched fencing off.
func withoutFencing(t *testing.T, test func(w *world)) {
	t.Helper()
	simulateWithPower(t, 12, func(w *world, _ *fakePower) {
		w.coverage = func(context.Context) (cluster.Coverage, error) {
			return cluster.Coverage{FencingOff: true, Option: "stonith-enabled",
				Nodes: map[string]cluster.Cover{"compute-1": {Plug: "compute-1", Hooked: true}}}, nil
		}
		w.start("ctl1").OnClusterEvent(true)
		time.Sleep(time.Minute)
		test(w)
	})
}

func TestLostWithoutFencing(t *testing.T) {
	for name, c := range map[string]struct {
		node cluster.Node
		want string
	}{
		"it is offline":                       {cluster.Node{Remote: true}, "compute-1"},
		"it is shown online during a connect": {cluster.Node{Remote: true, Online: true}, "compute-1"},
		"it is in maintenance, and not named": {cluster.Node{Remote: true, MaintenanceMode: true}, "*"},
	} {
		t.Run(name, func(t *testing.T) {
			withoutFencing(t, func(w *world) {
				if h := w.shownHost(); h.Host != "*" || h.Phase != status.Unprotected {
					w.Errorf("before a host dies: %+v", h)
				}
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = c.node })
				time.Sleep(time.Minute)
				if h := w.running["ctl1"].Status()[0]; h.Host != c.want || h.Cause != status.FencingOff || w.record().Phase != "" {
					w.Errorf("%+v, %+v", h, w.record())
				}
			})
		})
	}
}

func TestLostHostsCostAnIdleClusterLittle(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		for _, p := range w.running {
			p.OnClusterEvent(true)
		}
		time.Sleep(10 * time.Minute)
		views := w.members.count()
		w.history.takeReads()
		time.Sleep(time.Hour)
		if views, histories := (w.members.count()-views)/3, w.history.takeReads()/3; views > 12 || histories > 12 {
			w.Errorf("in an hour each supervisor asked for %d views, and %d times for the history", views, histories)
		}
	})
}

func TestLostHostThatWasSparedDoesNotPage(t *testing.T) {
	simulateUnfenceable(t, 12, func(w *world) {
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true} })
		w.endFencing(cluster.Fencing{MayRun: true})
		time.Sleep(2 * time.Minute)
		if h := w.shownHost(); h.Phase != status.Unprotected || h.Cause != status.NotMonitored {
			w.Errorf("%+v", h)
		}
	})
}

func TestAFailedFencingOutlastsAViewFromBeforeTheLoss(t *testing.T) {
	simulateUnfenceable(t, 3, func(w *world) {
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Online: true} })
		for _, p := range w.running {
			p.OnClusterEvent(true)
		}
		time.Sleep(time.Minute)
		w.pollHosts() // each supervisor has a new view, in which the host is online
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true, Unclean: true} })
		w.history.add(cluster.Fencing{Failed: true})
		w.pollHosts() // the alert of the loss is late
		for _, p := range w.running {
			p.OnClusterEvent(true)
		}
		time.Sleep(time.Minute)
		if h := w.shownHost(); h.Cause != status.FencingFailed {
			w.Errorf("the cause: got %q, want %q: %s", h.Cause, status.FencingFailed, h.WaitingFor)
		}
	})
}

// pollHosts has each supervisor's monitor poll, although nothing has outdated its view of the cluster.
func (w *world) pollHosts() {
	for _, p := range w.running {
		p.OnFencingEnded()
	}
	time.Sleep(time.Second)
	synctest.Wait()
}
