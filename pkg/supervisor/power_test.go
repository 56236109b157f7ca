package supervisor_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// fakePower switches the power of the simulated hosts. The hook stands in their fencing levels. No call
// holds the mutex while it sleeps.
type fakePower struct {
	// whyFenced is the hook's judgement. Optional.
	whyFenced func(node string, requested bool) record.Cause
	w         *world

	mu                   sync.Mutex
	switchTime           time.Duration     // how long On and Off take
	offReturnDelay       time.Duration     // how long after the end of a fencing Off returns, as stonith_admin does
	probeTime            time.Duration     // how long Probe takes
	probeTimeout         time.Duration     // how much longer Probe takes if the machine does not answer
	switchErr            error             // the error that On and Off return
	computeAtPowerOn     string            // the state of nova-compute when its host was powered on
	booting              bool              // no host's pacemaker_remote runs
	gate                 cluster.GateState // on each host
	banned               map[string]bool
	disconnectTime       time.Duration // how long the cluster takes to end a connection
	fencedWhileConnected int           // how often a host was fenced while the cluster was connected to it
	calledAt             []time.Time   // when On or Off was begun
	ons                  []string      // the hosts that were powered on
	offs                 []string      // and those that were fenced
	acceptedWhileFencing int           // evacuations that Nova accepted while a host was being fenced
	banChanges           int           // how often BanRemote or UnbanRemote was called

	// probeResults is what machines answer, whatever their power is.
	probeResults map[string]cluster.ProbeResult
	// burst is for how long all probes of compute-1 are lost, from the first one. lostUntil is when that ends.
	burst     time.Duration
	lostUntil time.Time
}

func (h *fakePower) set(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

// begin waits for as long as a device takes, and returns the error that it ends with.
func (h *fakePower) begin() error {
	h.mu.Lock()
	h.calledAt = append(h.calledAt, time.Now())
	takes := h.switchTime
	h.mu.Unlock()
	time.Sleep(takes)
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.switchErr
}

func (h *fakePower) On(ctx context.Context, node string) error { return h.on(ctx, node, nil) }

func (h *fakePower) on(ctx context.Context, node string, p *process) error {
	if err := errors.Join(h.begin(), p.aliveOrNil(), ctx.Err()); err != nil {
		return err
	}
	h.set(func() { h.ons = append(h.ons, node) })
	h.pressButton(node)
	_, _, err := store.NotePowerOn(context.Background(), h.w.records, node, "", time.Now())
	return err
}

func (h *fakePower) Off(_ context.Context, node string) error { return h.off(node, nil) }

func (h *fakePower) off(node string, p *process) error {
	before := h.w.accepted()
	if err := errors.Join(h.begin(), p.aliveOrNil()); err != nil {
		return err
	}
	sent := h.w.accepted() - before
	view, _ := h.w.members.View(context.Background())
	h.set(func() {
		h.offs, h.acceptedWhileFencing = append(h.offs, node), h.acceptedWhileFencing+sent
		if view.Nodes[node].Online {
			h.fencedWhileConnected++
		}
	})
	h.mu.Lock()
	late := h.offReturnDelay
	h.mu.Unlock()
	defer time.Sleep(late)
	return h.fenceFor(node, true)
}

// pressButton powers a host on as its button does: nobody notes it.
func (h *fakePower) pressButton(node string) {
	h.mu.Lock()
	compute := h.computeAtPowerOn
	h.mu.Unlock()
	h.w.must(h.w.cloud.ChangeHost(node, novasim.HostChange{Power: "on", Compute: compute}))
}

// fenceHost has the cluster fence a host: the host loses its power, and the hook records it and bans it.
func (h *fakePower) fenceHost(node string) error { return h.fenceFor(node, false) }

// fenceFor is fenceHost for a fencing that an operator or a supervisor may have requested.
func (h *fakePower) fenceFor(node string, requested bool) error {
	cause := record.CauseUnknown
	if h.whyFenced != nil {
		cause = h.whyFenced(node, requested)
	}
	h.w.must(h.w.cloud.ChangeHost(node, novasim.HostChange{Power: "off"}))
	if _, _, err := store.NoteFencedFor(context.Background(), h.w.records, node, "", record.Stamp{At: time.Now()}, cause, record.FoundUnknown); err != nil {
		return err
	}
	return h.BanRemote(context.Background(), node)
}

func (h *fakePower) Probe(_ context.Context, node string) (cluster.ProbeResult, error) {
	h.mu.Lock()
	asking, silence := h.probeTime, h.probeTimeout
	says, told := h.probeResults[node]
	if node == "compute-1" && h.burst > 0 {
		if h.lostUntil.IsZero() {
			h.lostUntil = time.Now().Add(h.burst)
		}
		if time.Now().Before(h.lostUntil) {
			says, told = cluster.Unreachable, true
		}
	}
	h.mu.Unlock()
	time.Sleep(asking)
	if told && says != cluster.Unreachable {
		return says, nil
	}
	if !told && h.w.cloud.Host(node).Power == "on" {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.booting {
			return cluster.Reachable, nil
		}
		return cluster.Connectable, nil
	}
	time.Sleep(silence)
	return cluster.Unreachable, nil
}

func (h *fakePower) Gate(context.Context, string) (cluster.GateState, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.gate, nil
}

func (h *fakePower) BanRemote(_ context.Context, node string) error {
	h.set(func() { h.banned[node] = true; h.banChanges++ })
	end := func() {
		if nodes, _ := h.BannedRemotes(context.Background()); slices.Contains(nodes, node) {
			h.w.members.set(func(v *cluster.View) { v.Nodes[node] = cluster.Node{Remote: v.Nodes[node].Remote} })
		}
	}
	if h.disconnectTime == 0 {
		end()
		return nil
	}
	time.AfterFunc(h.disconnectTime, end)
	return nil
}

func (h *fakePower) UnbanRemote(_ context.Context, node string) error {
	h.set(func() { delete(h.banned, node); h.banChanges++ })
	h.w.members.set(func(v *cluster.View) { v.Nodes[node] = cluster.Node{Remote: v.Nodes[node].Remote, Online: true} })
	return nil
}

func (h *fakePower) BannedRemotes(context.Context) ([]string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Sorted(maps.Keys(h.banned)), nil
}

// calls returns the hosts that were powered on and fenced, and how often BanRemote or UnbanRemote was called.
func (h *fakePower) calls() (ons, offs []string, changed int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.ons), slices.Clone(h.offs), h.banChanges
}

// callTimes returns when On and Off were called.
func (h *fakePower) callTimes() []time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.calledAt)
}

// mortalPower is the fakePower of a process. When the process is dead, nothing that it does has an effect.
type mortalPower struct {
	*fakePower
	p *process
}

// On fails if ctx has ended meanwhile: stonith_admin is killed then, whatever becomes of the host.
func (m mortalPower) On(ctx context.Context, node string) error { return m.on(ctx, node, m.p) }

func (m mortalPower) Off(_ context.Context, node string) error { return m.off(node, m.p) }

func (m mortalPower) BanRemote(ctx context.Context, node string) error {
	if err := m.p.alive(); err != nil {
		return err
	}
	return m.fakePower.BanRemote(ctx, node)
}

func (m mortalPower) UnbanRemote(ctx context.Context, node string) error {
	if err := m.p.alive(); err != nil {
		return err
	}
	return m.fakePower.UnbanRemote(ctx, node)
}

// aliveOrNil is alive, but a nil process always lives.
func (p *process) aliveOrNil() error {
	if p == nil {
		return nil
	}
	return p.alive()
}

// simulateWithPower is simulate with a fakePower. The hosts are remote nodes.
func simulateWithPower(t *testing.T, n int, test func(w *world, h *fakePower), configure ...func(*novasim.Config)) {
	t.Helper()
	simulate(t, n, func(w *world) {
		w.fakePower = &fakePower{w: w, switchTime: 2 * time.Second, banned: map[string]bool{}}
		w.refence = true
		w.members.set(func(v *cluster.View) {
			for _, host := range []string{"compute-1", "compute-2", "compute-3"} {
				v.Nodes[host] = cluster.Node{Remote: true, Online: true}
			}
		})
		test(w, w.fakePower)
	}, configure...)
}

// powerOnManually powers compute-1 on manually, and has the hook note that.
func (w *world) powerOnManually() {
	w.Helper()
	w.fakePower.pressButton("compute-1")
	_, _, err := store.NotePowerOn(w.Context(), w.records, "compute-1", "", time.Now())
	w.must(err)
}

// awaitAllArrived waits until compute-1 is evacuated, in whatever generation. It fails unless n instances run, none of
// them there, and no harm was done.
func (w *world) awaitAllArrived(n int) record.Record {
	w.Helper()
	r := w.awaitRecord("over", func(r record.Record) bool { return r.Phase != "" && !r.Unfinished() })
	w.requireRunningUnharmed(n)
	if report := w.cloud.Report(); report.OnHost["compute-1"] != 0 {
		w.Errorf("%d are on compute-1 still", report.OnHost["compute-1"])
	}
	return r
}

// requireRunningUnharmed is requireNoViolations, and fails unless so many instances run and none was evacuated twice.
func (w *world) requireRunningUnharmed(running int) {
	w.Helper()
	w.requireNoViolations()
	report := w.cloud.Report()
	if report.Running != running || report.MostAccepted > 1 {
		w.Errorf("%d of %d run, %d were accepted for one", report.Running, running, report.MostAccepted)
	}
}

// requireFencedAgain fails unless compute-1 was fenced again so many times.
func (w *world) requireFencedAgain(times int) {
	w.Helper()
	w.fakePower.mu.Lock()
	defer w.fakePower.mu.Unlock()
	if len(w.fakePower.offs) != times {
		w.Errorf("fenced again %d times, expected %d; %d tries", len(w.fakePower.offs), times, len(w.fakePower.calledAt))
	}
	if w.fakePower.acceptedWhileFencing != 0 {
		w.Errorf("%d evacuations were sent while the host was on, and being fenced", w.fakePower.acceptedWhileFencing)
	}
}

// requirePoweredOn fails unless compute-1 was powered on so many times.
func (w *world) requirePoweredOn(times int) {
	w.Helper()
	if ons, _, _ := w.fakePower.calls(); len(ons) != times {
		w.Errorf("powered on: %v, expected %d times", ons, times)
	}
}

// awaitReason waits until the record's status has a reason.
func (w *world) awaitReason(reason record.Reason) record.Record {
	w.Helper()
	return w.awaitRecord("waiting for: "+string(reason), func(r record.Record) bool { return r.Status.Reason == reason })
}

// awaitText waits until the record's status has a text. It is for messages that share their reason with others.
func (w *world) awaitText(what string) record.Record {
	w.Helper()
	return w.awaitRecord("waiting for: "+what, func(r record.Record) bool { return strings.Contains(r.Status.String(), what) })
}

// awaitHeldBySource waits for the host to be held because it is on.
func (w *world) awaitHeldBySource() record.Record {
	w.Helper()
	r := w.awaitRecord("held", func(r record.Record) bool {
		return r.Hold == record.HeldBySource && strings.Contains(r.Status.String(), "may be running there")
	})
	if !strings.HasPrefix(r.Status.String(), "DANGER: ") || !strings.Contains(r.Status.String(), "nova-evac admit compute-1") {
		w.Errorf("it does not say what is the matter: %s", r.Status)
	}
	return r
}

// awaitReturnWithInstances waits for the host to be on again with instances that were not moved.
func (w *world) awaitReturnWithInstances() record.Record {
	w.Helper()
	return w.awaitRecord("on again with its instances", func(r record.Record) bool {
		return r.Hold == record.HeldBySource && strings.Contains(r.Status.String(), "It returns to service with its instances")
	})
}

// ---- kept off, and powered on

func TestABurstOfLostProbesDoesNotProveThatAHostIsOff(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		w.start("ctl1")
		h.set(func() { h.burst = 80 * time.Millisecond })
		// The fence device has reported success, and cut nothing.
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-1", "", record.Stamp{At: time.Now()})
		w.must(err)
		w.awaitRecord("on", func(r record.Record) bool { return r.Power != record.PowerOff })
		for _, i := range w.cloud.State().Instances {
			if i.Host != "compute-1" || i.TaskState != "" {
				w.Errorf("%s is evacuated from a running host", i.Name)
			}
		}
	})
}

func TestAHostThatIsKeptOffIsPoweredOnAndLetIn(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		h.set(func() { h.booting, h.computeAtPowerOn = true, "held" })
		w.must(h.fenceHost("compute-1"))
		w.awaitEvacuated(5)
		w.awaitText("compute-1 is evacuated, and was powered on")
		w.awaitText("not online in the cluster")
		time.Sleep(10 * time.Minute)
		if apart, _ := h.BannedRemotes(w.Context()); len(apart) != 1 {
			w.Errorf("apart: %v; its pacemaker_remote takes no connections yet", apart)
		}
		h.set(func() { h.booting = false })
		w.awaitText("its nova-compute is not running")
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "start"}))
		w.awaitReturn()
		if s := w.service(); !s.Up || !s.Enabled {
			w.Errorf("%+v", s)
		}
		w.requirePoweredOn(1)
		w.requireFencedAgain(0)
		if tries := len(h.callTimes()); tries != 1 {
			w.Errorf("%d tries", tries)
		}
	})
}

func TestAHostStaysOffWhereAnOperatorIsToPowerItOn(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.keepOff = true
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitEvacuated(5)
		w.awaitReason(record.ReasonPowerOn)
		time.Sleep(time.Hour)
		if r := w.record(); r.Phase != record.Evacuated || len(h.callTimes()) > 0 {
			w.Errorf("%s", r.Encode())
		}
		h.pressButton("compute-1")
		w.awaitReturn()
		w.requirePoweredOn(0)
	})
}

func TestNothingIsPoweredOnInMaintenanceMode(t *testing.T) {
	simulateWithPower(t, 12, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = true })
		w.awaitEvacuated(12)
		w.awaitReason(record.ReasonMaintenance)
		time.Sleep(time.Hour)
		if n := len(h.callTimes()); n > 0 {
			w.Errorf("powered on %d times", n)
		}
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = false })
		w.awaitReturn()
		w.requirePoweredOn(1)
	})
}

func TestAPowerOnThatFailsIsNamedAndTriedAgain(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitEvacuated(5)
		r := w.awaitText("could not be powered on (the BMC does not answer)")
		if r.Phase != record.Evacuated || r.Owner != "" || r.Power != record.PowerOff {
			w.Errorf("%s", r.Encode())
		}
		time.Sleep(5 * time.Minute)
		h.set(func() { h.switchErr = nil })
		w.awaitReturn()
		w.requirePoweredOn(1)
		tries := h.callTimes()
		if len(tries) < 5 {
			w.Errorf("%d tries", len(tries))
		}
		for n := range len(tries) - 1 {
			if pause := tries[n+1].Sub(tries[n]); pause < 30*time.Second {
				w.Errorf("tried again after %v", pause)
			}
		}
	})
}

func TestWhenItsOwnerDiesAnotherOnePowersTheHostOn(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		h.set(func() { h.switchTime = 20 * time.Second })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitEvacuated(5)
		w.awaitRecord("being powered on", func(r record.Record) bool { return r.Phase == record.Evacuated && r.Owner == "ctl1" })
		time.Sleep(5 * time.Second)
		w.start("ctl2")
		w.killController("ctl1")
		w.awaitReturn()
		w.requirePoweredOn(1)
		if tries := len(h.callTimes()); tries != 2 {
			w.Errorf("%d tries", tries)
		}
	})
}

func TestAHostIsPoweredOnWhenWhatWasSentToItHasLeft(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		hang, goOn := true, false
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Hang: &hang}))
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
		h.set(func() { h.probeResults = map[string]cluster.ProbeResult{"compute-2": cluster.Connectable} }) // it seems to be on
		w.must(h.fenceHost("compute-1"))
		w.start("ctl1")
		for range 100 {
			if time.Sleep(100 * time.Millisecond); w.accepted() > 0 {
				break
			}
		}
		time.Sleep(time.Second)
		h.set(func() { h.probeResults = nil })
		w.must(h.fenceHost("compute-2"))
		other := func() record.Record {
			all, err := w.records.Query(w.Context())
			w.must(err)
			r, _ := store.Find(all, "compute-2")
			return r.Record
		}
		time.Sleep(10 * time.Minute)
		ons, _, _ := h.calls()
		if r := other(); len(ons) != 0 || r.Phase != record.Evacuated ||
			r.Status.Reason != record.ReasonInboundInstance || !strings.Contains(r.Status.String(), "vm-1 has moved from compute-1") {
			w.Errorf("%s; powered on: %v", r.Encode(), ons)
		}
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Hang: &goOn}))
		w.awaitReturn()
		if ons, _, _ := h.calls(); !slices.Contains(ons, "compute-2") || len(ons) != 2 {
			w.Errorf("powered on: %v", ons)
		}
	})
}

func TestAHostIsPoweredOnWhenWhatAnotherClusterSentToItHasLeft(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		hang, goOn, down := true, false, true
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Hang: &hang}))
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"})) // nobody has noticed yet
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
		w.must(w.cloud.SetService("compute-1", nova.ServiceChange{ForcedDown: &down})) // by the other cluster
		id := w.cloud.State().Instances[0].ID
		w.must(w.cloud.Evacuate(id, "", false, "req-1"))
		time.Sleep(3 * time.Second)
		w.start("ctl1")
		w.must(h.fenceHost("compute-2"))
		time.Sleep(10 * time.Minute)
		all, err := w.records.Query(w.Context())
		w.must(err)
		r, _ := store.Find(all, "compute-2")
		if ons, _, _ := h.calls(); len(ons) != 0 || r.Phase != record.Evacuated ||
			r.Status.Reason != record.ReasonInboundInstance {
			w.Errorf("%s; powered on: %v", r.Encode(), ons)
		}
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Hang: &goOn}))
		w.must(w.cloud.Evacuate(id, "compute-3", false, "req-2")) // the other cluster has given it up
		time.Sleep(10 * time.Minute)
		if ons, _, _ := h.calls(); !slices.Equal(ons, []string{"compute-2"}) {
			w.Errorf("powered on: %v", ons)
		}
	})
}

func TestAHostThatIsKeptOffIsPoweredOnToBeAdmitted(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.keepOff = true
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitEvacuated(5)
		w.awaitReason(record.ReasonPowerOn)
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		w.awaitReturn()
		w.requirePoweredOn(1)
		if s := w.service(); s.ForcedDown || !s.Enabled {
			w.Errorf("%+v", s)
		}
	})
}

func TestAHostThatIsAdmittedBeforeItsNovaComputeHasStartedComesByItself(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.keepOff, h.computeAtPowerOn = true, "held"
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitEvacuated(5)
		w.awaitReason(record.ReasonPowerOn)
		w.requireAdmitRefused("its nova-compute is not running")
		w.requirePoweredOn(1)
		w.awaitText("its nova-compute is not running")
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "start"}))
		w.awaitReturn()
	})
}

func TestAHostThatIsAdmittedWhileItIsPoweredOnLeavesNoRecord(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		h.set(func() { h.switchTime = 10 * time.Second })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitEvacuated(5)
		admitted := make(chan error, 1)
		go func() { admitted <- w.operator().Admit(w.Context(), "compute-1") }()
		w.awaitRecord("claimed, to be powered on", func(r record.Record) bool { return r.Owner == "ctl1" })
		w.must(<-admitted)
		for range 600 {
			if r := w.record(); r.Host != "" {
				w.Fatalf("the record is there again: %s", r.Encode())
			}
			time.Sleep(100 * time.Millisecond)
		}
		if s := w.service(); !s.Up || !s.Enabled || s.ForcedDown {
			w.Errorf("%+v", s)
		}
	})
}

// ---- on again before its instances have left

func TestAHostThatIsOnBeforeItsInstancesHaveLeftIsFencedAgainOnce(t *testing.T) {
	for name, c := range map[string]struct {
		remote bool
		on     func(w *world)
	}{
		"it was powered on through its fencing level":   {true, func(w *world) { w.powerOnManually() }},
		"its button was pressed, and nobody noted that": {true, func(w *world) { w.fakePower.pressButton("compute-1") }},
		"it boots, and its kernel answers": {true, func(w *world) {
			w.fakePower.set(func() { w.fakePower.booting = true })
			w.fakePower.pressButton("compute-1")
		}},
		"it is a full member that is online, and has no address": {false, func(w *world) {
			w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Online: true} })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 20, func(w *world, h *fakePower) {
				w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: c.remote} })
				h.computeAtPowerOn = "held"
				for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
					w.start(node)
				}
				w.must(h.fenceHost("compute-1"))
				w.awaitOwner()
				h.set(func() { h.switchTime = 30 * time.Second })
				before := w.accepted()
				c.on(w)
				r := w.awaitRecord("to be fenced again", func(r record.Record) bool { return r.Refenced == 1 })
				if r.Power != record.PowerOn || r.Gen != 1 {
					w.Errorf("%s", r.Encode())
				}
				if sent := w.accepted() - before; sent > 4 {
					w.Errorf("%d were sent before it was noticed", sent)
				}
				r = w.awaitAllArrived(20)
				if r.Gen != 2 || r.Refenced != 1 || r.Power != record.PowerOff || r.Hold != "" {
					w.Errorf("%s", r.Encode())
				}
				w.requireFencedAgain(1)
			})
		})
	}
}

func TestAHostIsFencedAgainWhenTheClusterHasEndedItsConnection(t *testing.T) {
	for _, c := range []struct {
		name    string
		leaving time.Duration
		broken  int
	}{
		{"it does so in time", 4 * time.Second, 0},
		{"it does not", time.Hour, 1}, // the host is fenced all the same
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithPower(t, 20, func(w *world, h *fakePower) {
				h.set(func() { h.disconnectTime = c.leaving })
				for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
					w.start(node)
				}
				w.must(h.fenceHost("compute-1"))
				w.awaitOwner()
				w.powerOnManually()
				w.awaitAllArrived(20)
				w.requireFencedAgain(1)
				h.mu.Lock()
				defer h.mu.Unlock()
				if h.fencedWhileConnected != c.broken {
					t.Errorf("%d connections broke, expected %d", h.fencedWhileConnected, c.broken)
				}
			})
		})
	}
}

// A request that has no answer may take effect when the host has booted.
func TestAHostThatIsOnIsFencedAgainWhereARequestIsUnanswered(t *testing.T) {
	simulateWithPower(t, 3, func(w *world, h *fakePower) {
		h.set(func() { h.computeAtPowerOn = "held" })
		p := w.start("ctl1")
		p.delay(50 * time.Second)
		w.fence()
		w.awaitRecord("all sent", func(r record.Record) bool { return strings.Contains(r.Status.String(), "3 starting") })
		w.powerOnManually()
		w.awaitRecord("fenced again", func(r record.Record) bool { return r.Gen == 2 })
		w.awaitAllArrived(3)
		w.requireFencedAgain(1)
	})
}

func TestTheClusterIsKeptFromAHostThatMayBeFencedAgain(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		h.set(func() { h.switchTime = 20 * time.Second })
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		w.powerOnManually()
		_, _, before := h.calls()
		w.awaitRecord("fenced again", func(r record.Record) bool { return r.Gen == 2 })
		if _, _, after := h.calls(); len(h.banned) != 1 || after > before+2 { // by its owner, and by the hook
			w.Errorf("apart: %v, changed %d times", h.banned, after-before)
		}
		w.awaitAllArrived(20)
	})
}

func TestAHostThatIsOnIsHeldWhereNothingIsFencedAgain(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		w.refence, h.computeAtPowerOn = false, "held"
		p := w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		w.powerOnManually()
		r := w.awaitHeldBySource()
		if r.Owner != "ctl1" || r.Phase != record.Evacuating || r.Refenced != 0 || r.Power != record.PowerOn {
			w.Errorf("what was sent has to be followed: %s", r.Encode())
		}
		time.Sleep(time.Minute)
		sent := w.accepted()
		time.Sleep(time.Hour)
		if now := w.accepted(); now != sent || now == 20 {
			w.Errorf("%d, later %d of 20 were sent", sent, now)
		}
		status := p.Status()
		if len(status) != 1 || status[0].Phase != "held" || status[0].Power != "on" || !strings.Contains(status[0].WaitingFor, "DANGER") {
			w.Errorf("%+v", status)
		}
		w.requireFencedAgain(0)
		w.must(h.fenceHost("compute-1"))
		w.awaitAllArrived(20)
	})
}

func TestAHostIsNotFencedAThirdTime(t *testing.T) {
	simulateWithPower(t, 30, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		w.powerOnManually()
		w.awaitRecord("fenced again, and some done", func(r record.Record) bool { return r.Gen == 2 && r.Done > 2 })
		w.powerOnManually()
		r := w.awaitReturnWithInstances()
		if r.Gen != 2 || r.Refenced != 1 {
			w.Errorf("%s", r.Encode())
		}
		time.Sleep(time.Hour)
		w.requireFencedAgain(1)
		if r := w.record(); r.Gen != 2 || r.Hold != record.HeldBySource {
			w.Errorf("%s", r.Encode())
		}
		// An operator has it fenced once more.
		w.must(h.fenceHost("compute-1"))
		if r := w.awaitAllArrived(30); r.Gen != 3 {
			w.Errorf("%s", r.Encode())
		}
	})
}

func TestAFencingThatFailsIsNamedAndTriedAgain(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		h.computeAtPowerOn = "held"
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
		w.powerOnManually()
		w.awaitText("compute-1 could not be fenced again (the BMC does not answer)")
		time.Sleep(5 * time.Minute)
		w.requireFencedAgain(0)
		h.set(func() { h.switchErr = nil })
		if r := w.awaitAllArrived(20); r.Gen != 2 || r.Refenced != 1 || strings.Contains(r.Status.String(), "failed") {
			w.Errorf("%s", r.Encode())
		}
		w.requireFencedAgain(1)
		tries := h.callTimes()
		if len(tries) < 5 {
			w.Errorf("%d tries", len(tries))
		}
		for n := range len(tries) - 1 {
			least := min(5*time.Second<<n, 30*time.Second)
			if pause := tries[n+1].Sub(tries[n]); pause < least && n < len(tries)-2 {
				w.Errorf("try %d came after %v", n+2, pause)
			}
		}
	})
}

func TestWhenItsOwnerDiesWhileItIsFencedAgainAnotherOneHasItDone(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		h.set(func() { h.switchTime, h.computeAtPowerOn, h.booting = 20*time.Second, "held", true })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		w.powerOnManually()
		w.awaitRecord("to be fenced again", func(r record.Record) bool { return r.Refenced == 1 })
		time.Sleep(5 * time.Second)
		w.start("ctl2")
		w.killController("ctl1")
		if r := w.awaitAllArrived(20); r.Gen != 2 || r.Refenced != 1 {
			w.Errorf("%s", r.Encode())
		}
		w.requireFencedAgain(1)
	})
}

// The next owner has not seen the host off, and waits for evacuate_delay before it polls Nova.
func TestAHostThatBootsIsFencedAgainAtOnceIfItsOwnerHasDied(t *testing.T) {
	simulateWithPower(t, 20, func(w *world, h *fakePower) {
		h.set(func() { h.computeAtPowerOn, h.booting = "held", true })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(2 * time.Second)
		w.killController("ctl1")
		w.powerOnManually()
		w.delay = time.Minute
		w.start("ctl2")
		time.Sleep(15 * time.Second)
		w.requireFencedAgain(1)
	})
}

func TestAGateThatHoldsLetsTheEvacuationGoOn(t *testing.T) {
	// The supervisor polls the gate and Nova at different moments: either may come first.
	for step := range 10 {
		after := time.Duration(step) * 100 * time.Millisecond
		t.Run(fmt.Sprintf("%v later", after), func(t *testing.T) {
			simulateWithPower(t, 20, func(w *world, h *fakePower) {
				h.set(func() { h.computeAtPowerOn, h.gate, h.probeTime = "held", cluster.GateHolds, 100*time.Millisecond })
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitOwner()
				time.Sleep(after)
				w.powerOnManually()
				if r := w.awaitAllArrived(20); r.Gen != 1 || r.Refenced != 0 || r.Hold != "" || r.Phase != record.Returning {
					w.Errorf("%s", r.Encode())
				}
				w.requireFencedAgain(0)
			})
		})
	}
}

func TestAGateThatWasHeardOnceIsWaitedFor(t *testing.T) {
	for name, c := range map[string]struct {
		becomes cluster.GateState
		gen     int
		fenced  int
	}{
		"it speaks again":            {cluster.GateHolds, 1, 0},
		"it was one that is no more": {cluster.NoGate, 2, 1},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 20, func(w *world, h *fakePower) {
				h.set(func() { h.computeAtPowerOn, h.gate = "held", cluster.GateHeard })
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitOwner()
				w.powerOnManually()
				time.Sleep(2 * time.Second)
				sent := w.accepted()
				time.Sleep(10 * time.Second)
				r := w.awaitText("compute-1 may be on again")
				if now := w.accepted(); now != sent || r.Hold != "" {
					w.Errorf("%d were sent: %s", now-sent, r.Encode())
				}
				w.requireFencedAgain(0)
				h.set(func() { h.gate = c.becomes })
				if r := w.awaitAllArrived(20); r.Gen != c.gen {
					w.Errorf("%s", r.Encode())
				}
				w.requireFencedAgain(c.fenced)
			})
		})
	}
}

func TestAHostOfWhichNothingWasSentIsFencedAgainOnlyBeforeItHasBooted(t *testing.T) {
	for name, c := range map[string]struct {
		after time.Duration // the fencing
		again bool
	}{
		"it has just been fenced":      {20 * time.Second, true},
		"it was fenced a while before": {time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, h *fakePower) {
				h.computeAtPowerOn, w.delay = "held", c.after+time.Second
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				time.Sleep(c.after)
				h.pressButton("compute-1")
				if c.again {
					w.awaitAllArrived(5)
					w.requireFencedAgain(1)
					return
				}
				w.awaitReturnWithInstances()
				time.Sleep(time.Hour)
				w.requireFencedAgain(0)
				if w.accepted() > 0 {
					w.Errorf("%d were sent", w.accepted())
				}
			})
		})
	}
}

// ---- on again before anything was sent

// rebootUnnoticed fences compute-1, and powers it on again after a minute. resume says whether Nova starts its guests
// then.
func (w *world) rebootUnnoticed(resume bool) {
	w.Helper()
	w.must(w.fakePower.fenceHost("compute-1"))
	service, r := w.service(), w.record()
	w.must(novasim.Direct{Cloud: w.cloud}.ForceDown(w.Context(), service, r.NovaMarker().DisabledReason())) // as the hook does
	time.Sleep(time.Minute)
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{ResumeGuests: &resume, Power: "on"}))
	time.Sleep(2 * time.Minute)
}

// requireNothingMoved fails unless compute-1 is in service with all of its instances, and none was sent.
func (w *world) requireNothingMoved(instances int) {
	w.Helper()
	w.awaitReturn()
	time.Sleep(time.Minute)
	w.requireRunningUnharmed(instances)
	w.requireFencedAgain(0)
	if s, r := w.service(), w.cloud.Report(); !s.Up || !s.Enabled || r.OnHost["compute-1"] != instances || w.accepted() > 0 {
		w.Errorf("%+v, %+v, %d were sent", s, r, w.accepted())
	}
}

func TestAHostThatIsBackBeforeAnythingWasSentKeepsItsInstances(t *testing.T) {
	for name, resume := range map[string]bool{"its guests run": true, "they are off": false} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, _ *fakePower) {
				w.rebootUnnoticed(resume)
				w.start("ctl1")
				w.requireNothingMoved(5)
			})
		})
	}
}

func TestAHostThatIsBackWhileTheGuardHoldsItKeepsItsInstances(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.guard = settings.Guard{Share: 30}
		w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Unclean: true} })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("held by the guard", func(r record.Record) bool { return r.Hold == record.HeldByGuard && r.Owner == "" })
		w.fakePower.pressButton("compute-1")
		w.requireNothingMoved(5)
	})
}

func TestAHostThatCameOnWhileTheGuardHeldItWaitsForItsNovaCompute(t *testing.T) {
	for name, on := range map[string]func(w *world){
		"it was powered on through its fencing level":   func(w *world) { w.powerOnManually() },
		"its button was pressed, and nobody noted that": func(w *world) { w.fakePower.pressButton("compute-1") },
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, h *fakePower) {
				h.computeAtPowerOn = "held"
				w.guard = settings.Guard{Share: 50}
				w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Unclean: true} })
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("held by the guard", func(r record.Record) bool { return r.Hold == record.HeldByGuard && r.Owner == "" })
				time.Sleep(20 * time.Second) // a host that answers earlier may never have been off
				on(w)
				w.awaitRecord("back", func(r record.Record) bool { return r.Power == record.PowerOn })
				w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = cluster.Node{Remote: true, Online: true} })
				w.awaitReturnWithInstances()
				time.Sleep(time.Hour)
				w.requireFencedAgain(0)
				if w.accepted() > 0 || w.record().Hold != record.HeldBySource {
					w.Errorf("%d were sent: %s", w.accepted(), w.record().Encode())
				}
				w.must(h.fenceHost("compute-1"))
				w.awaitAllArrived(5)
			})
		})
	}
}

func TestAHostOfWhichNovaWasNeverToldIsNotForcedDown(t *testing.T) {
	for name, states := range map[string][]string{
		"nothing was on it":         nil,
		"what is on it was stopped": {"stopped", "stopped"},
		"some of it ran":            {"stopped", "active"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 0, func(w *world, h *fakePower) {
				for _, state := range states {
					_, err := w.cloud.AddInstances(novasim.Batch{Host: "compute-1", VMState: state})
					w.must(err)
				}
				w.must(h.fenceHost("compute-1"))
				time.Sleep(time.Minute)
				h.pressButton("compute-1")
				time.Sleep(2 * time.Minute)
				w.start("ctl1")
				w.awaitReturn()
				if s := w.service(); !s.Up || !s.Enabled || s.ForcedDown || s.DisabledReason != "" || w.accepted() > 0 {
					w.Errorf("%+v, %d were sent", s, w.accepted())
				}
				w.requireFencedAgain(0)
			})
		})
	}
}

func TestTheReturnOfAHostThatRanMeanwhileNamesWhatMayRunTwice(t *testing.T) {
	simulateWithPower(t, 4, func(w *world, h *fakePower) {
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{RebuildTime: "3m"}))
		}
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		for range 100 {
			if time.Sleep(100 * time.Millisecond); w.accepted() == 4 {
				break
			}
		}
		h.pressButton("compute-1")
		w.awaitRecord("seen to run", func(r record.Record) bool { return r.Power == record.ComputeRunning && r.Unfinished() })
		r := w.awaitText("DANGER: split brain")
		if r.Phase != record.Returning ||
			!strings.Contains(r.Status.String(),
				" and 1 more, which 'openstack server migration list --type evacuation --host compute-1' lists. "+
					"nova-compute destroys the stale guests on this host when it starts. Restart nova-compute on the host.") {
			w.Errorf("%s", r.Encode())
		}
		named := 0
		for _, i := range w.cloud.State().Instances {
			if strings.Contains(r.Status.String(), i.ID) {
				named++
			}
		}
		if named != 3 {
			w.Errorf("%d instances are named: %s", named, r.Status)
		}
		w.requireFencedAgain(0)
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "kill"}))
		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Compute: "start"}))
		w.awaitReturn()
	})
}

// ---- the cluster's connection

func TestANodeThatIsKeptApartIsLetInToTheClusterWhenItCanBe(t *testing.T) {
	for name, before := range map[string]func(w *world){
		"there is no record of it any more": func(w *world) {
			w.start("ctl1")
			w.must(w.fakePower.fenceHost("compute-1"))
			w.awaitEvacuated(5)
			w.must(w.operator().Forget(w.Context(), "compute-1"))
		},
		"the supervisor has just started": func(w *world) {
			w.must(w.fakePower.BanRemote(w.Context(), "compute-1"))
			w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
			w.start("ctl1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 5, func(w *world, h *fakePower) {
				w.keepOff = true
				before(w)
				apart := func() int {
					nodes, err := h.BannedRemotes(w.Context())
					w.must(err)
					return len(nodes)
				}
				time.Sleep(time.Hour)
				h.set(func() { h.booting = true })
				h.pressButton("compute-1")
				time.Sleep(time.Minute)
				if apart() != 1 {
					w.Error("it was let in before its pacemaker_remote answered")
				}
				h.set(func() { h.booting = false })
				time.Sleep(10 * time.Second)
				if apart() != 0 {
					w.Error("it is kept apart still")
				}
				w.requireFencedAgain(0)
				w.requirePoweredOn(0)
			})
		})
	}
}

// 'nova-evac host --fence' bans a node that answers. The BMC may be slow, or the command may die.
func TestANodeThatIsKeptApartWithoutARecordIsLeftSoForAsLongAsAFencingTakes(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.start("ctl1")
		time.Sleep(time.Hour)
		w.must(h.BanRemote(w.Context(), "compute-1"))
		w.records.Restore(w.records.Copy()) // a new constraint changes the CIB, and that wakes the supervisor
		time.Sleep(135 * time.Second)
		if apart, _ := h.BannedRemotes(w.Context()); len(apart) != 1 {
			w.Error("the cluster may connect to it, and would fence it twice")
		}
		time.Sleep(time.Minute)
		if apart, _ := h.BannedRemotes(w.Context()); len(apart) != 0 {
			w.Error("it is kept apart still")
		}
	})
}

func TestAHostThatTheHookDidNotKeepApartIsKeptApart(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.keepOff = true
		w.start("ctl1")
		w.fence() // the hook did not get as far as banning it
		time.Sleep(10 * time.Second)
		if apart, _ := h.BannedRemotes(w.Context()); !slices.Equal(apart, []string{"compute-1"}) {
			w.Errorf("apart: %v", apart)
		}
		w.awaitEvacuated(5)
		time.Sleep(time.Hour)
		if _, _, changed := h.calls(); changed != 1 {
			w.Errorf("it was done %d times", changed)
		}
	})
}

func TestWithoutQuorumNothingIsChangedOfAHostsPower(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.must(h.BanRemote(w.Context(), "compute-2")) // the cluster could connect to this host
		w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Power: "off"}))
		_, _, err := store.NoteFenced(w.Context(), w.records, "compute-3", "", record.Stamp{At: time.Now()})
		w.must(err)
		w.members.set(func(v *cluster.View) { v.Quorum = false })
		_, _, before := h.calls()
		time.Sleep(10 * time.Minute)
		if _, _, changed := h.calls(); changed != before || len(h.callTimes()) > 0 {
			w.Errorf("%d changes, %d tries", changed-before, len(h.callTimes()))
		}
		w.members.set(func(v *cluster.View) { v.Quorum = true })
		time.Sleep(time.Minute)
		if apart, _ := h.BannedRemotes(w.Context()); slices.Contains(apart, "compute-2") {
			w.Errorf("apart: %v", apart)
		}
	})
}

func TestManyHostsThatAreOffKeepNoneFromComingBack(t *testing.T) {
	simulateWithPower(t, 2, func(w *world, h *fakePower) {
		w.keepOff, h.probeTime = true, 300*time.Millisecond
		for n := range 110 {
			name := fmt.Sprintf("silent-%d", n)
			w.must(w.cloud.AddHost(name))
			w.must(h.fenceHost(name))
		}
		w.must(h.fenceHost("compute-1"))
		w.start("ctl1")
		w.awaitRecord("evacuated", func(r record.Record) bool { return r.Phase == record.Evacuated })
		time.Sleep(2 * time.Minute)
		h.pressButton("compute-1")
		w.awaitRecord("let in", func(r record.Record) bool { return r.Host == "" })
	})
}

func TestWhenItsOwnerDiesBeforeTheGuardHasJudgedTheNextOneAsks(t *testing.T) {
	simulate(t, 5, func(w *world) {
		w.guard = settings.Guard{Share: 50}
		w.start("ctl1")
		w.fence()
		w.awaitRecord("claimed", func(r record.Record) bool { return r.Owner == "ctl1" })
		w.killController("ctl1")
		w.members.set(func(v *cluster.View) {
			v.Nodes["compute-1"], v.Nodes["compute-2"] = cluster.Node{Remote: true}, cluster.Node{Remote: true, Unclean: true}
		})
		w.start("ctl2")
		w.awaitRecord("held", func(r record.Record) bool { return r.Hold == record.HeldByGuard })
		if w.accepted() > 0 {
			w.Errorf("%d were sent, and nobody asked the guard: %s", w.accepted(), w.record().Encode())
		}
	})
}

// The watch writes its claim while the main loop waits for records that were read before that.
func TestRecordsFromBeforeAClaimDoNotEndIt(t *testing.T) {
	simulateWithPower(t, 12, func(w *world, h *fakePower) {
		h.set(func() { h.switchTime = 20 * time.Second })
		p := w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitOwner()
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = true })
		w.awaitReason(record.ReasonMaintenance)
		p.delayReads(15 * time.Second)
		before := p.queries()
		p.OnClusterEvent(true)
		w.awaitRecord("queried", func(record.Record) bool { return p.queries() > before })
		p.delayReads(0)
		w.members.set(func(v *cluster.View) { v.MaintenanceMode = false })
		w.awaitReturn()
		if tries := h.callTimes(); len(tries) != 1 {
			w.Errorf("power-ons began at %v", tries)
		}
	})
}

func TestAnInterruptedPowerOnCallsNoOperator(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		p := w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("being powered on", func(record.Record) bool { return len(h.callTimes()) > 0 })
		p.stop()
		<-p.ended
		if r := w.record(); r.Owner != "" || r.Status.Reason == record.ReasonPowerOn {
			w.Errorf("%s", r.Encode())
		}
		w.start("ctl2")
		w.awaitReturn()
	})
}

func TestAnInterruptedReturnCallsNoOperator(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		p := w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitRecord("being returned to service", func(r record.Record) bool {
			return r.Phase == record.Returning && r.Owner != ""
		})
		p.stop()
		<-p.ended
		if r := w.record(); r.Host == "" || r.Owner != "" || r.Status.Reason == record.ReasonNovaUnavailable {
			w.Errorf("%s", r.Encode())
		}
		w.start("ctl2")
		w.awaitReturn()
	})
}

// contestedRecords fails the first claim of a host that is recorded as on, as if another supervisor had just written.
type contestedRecords struct {
	store.Store
	contested atomic.Bool
}

func (c *contestedRecords) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	if old.Owner == "" && r.Owner != "" && r.Power == record.PowerOn && c.contested.CompareAndSwap(false, true) {
		return record.Stored{}, store.ErrConflict
	}
	return c.Store.Replace(ctx, old, r)
}

func TestAFailedClaimDoesNotUseUpThePowerOnAfterPacemakersReboot(t *testing.T) {
	simulateWithPower(t, 5, func(w *world, h *fakePower) {
		w.options = func(o *fakes) { o.Records = &contestedRecords{Store: o.Records} }
		h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		w.awaitReason(record.ReasonPowerOn)
		w.members.set(func(v *cluster.View) { v.Nodes["compute-1"] = cluster.Node{Remote: true} })
		_, _, err := store.NotePowerOn(w.Context(), w.records, "compute-1", "", time.Now())
		w.must(err)
		h.set(func() { h.switchErr = nil })
		w.awaitRecord("powered on again", func(record.Record) bool { ons, _, _ := h.calls(); return len(ons) > 0 })
	})
}
