package evacuate_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// askMonitors connects the engine to the hosts' monitors. One that does not answer takes two seconds.
func (w *world) askMonitors() {
	died := time.Now()
	w.monitors = w.cloud.Monitors()
	w.monitors.OnDisks = func(
		ctx context.Context, host string, q instancemonitor.DiskQuestion,
	) (instancemonitor.DiskAnswer, error) {
		answer, err := w.cloud.AskDisks(host, q)
		took := 300 * time.Millisecond
		if err != nil {
			took = 2 * time.Second
		}
		select {
		case <-time.After(took):
			return answer, err
		case <-ctx.Done():
			return instancemonitor.DiskAnswer{}, ctx.Err()
		}
	}
	w.engine.Monitors, w.engine.AsksMonitors = w.monitors, true
	w.owner.LastMark = func() (time.Time, bool) { return died, true }
}

// slowDown has each look of some hosts take longer.
func (w *world) slowDown(took time.Duration, hosts ...string) {
	ask := w.monitors.OnDisks
	w.monitors.OnDisks = func(
		ctx context.Context, host string, q instancemonitor.DiskQuestion,
	) (instancemonitor.DiskAnswer, error) {
		if slices.Contains(hosts, host) {
			loop.Sleep(ctx, took)
		}
		return ask(ctx, host, q)
	}
}

func (w *world) changeHosts(change novasim.HostChange, hosts ...string) {
	w.Helper()
	for _, host := range hosts {
		w.changeHost(host, change)
	}
}

// watchedNova notes the requests to evacuate, as "checked", "scheduled" or the name of the host.
type watchedNova struct {
	evacuate.Nova
	requests chan string
}

func (n watchedNova) Evacuate(ctx context.Context, id, dest string) error {
	n.requests <- cmp.Or(dest, "scheduled")
	return n.Nova.Evacuate(ctx, id, dest)
}

func (n watchedNova) EvacuateWithDisk(ctx context.Context, id string) error {
	n.requests <- "checked"
	return n.Nova.EvacuateWithDisk(ctx, id)
}

// watchRequests returns a function that lists the kinds of requests so far.
func (w *world) watchRequests() func() string {
	n := watchedNova{w.engine.Nova, make(chan string, 1000)}
	w.engine.Nova = n
	return func() string {
		var kinds []string
		for len(n.requests) > 0 {
			kinds = append(kinds, <-n.requests)
		}
		slices.Sort(kinds)
		return strings.Join(slices.Compact(kinds), " ")
	}
}

func TestOneRuleChoosesTheDestinationOfADisk(t *testing.T) {
	type step = func(*world)
	change := func(c novasim.HostChange, hosts ...string) step { return func(w *world) { w.changeHosts(c, hosts...) } }
	var (
		pool       = novasim.HostChange{Storage: "vms", StorageKind: instancemonitor.Ceph}
		otherPool  = novasim.HostChange{Storage: "other", StorageKind: instancemonitor.Ceph}
		silent     = novasim.HostChange{Monitor: novasim.MonitorUnreachable}
		allMounted = change(novasim.HostChange{Storage: "nfs"}, "d3")
		local      = change(novasim.HostChange{Storage: "its own"}, dead)
		allSilent  = change(silent, "d1", "d2", "d3")
		declared   = func(w *world) { w.declareAll("true") }
		evacuates  = func(w *world) { w.engine.Policy.Rules.LocalDisks = rules.Evacuate }
		waived     = func(w *world) { w.engine.Policy.Rules.GivesUpDisks = true }
		staleCopy  = func(w *world) { w.must(w.cloud.LeaveStaleCopy(dead, "d3", 2*time.Hour)) }
		disable    = func(host string) step {
			return func(w *world) { w.must(w.nova.Disable(w.Context(), w.service(host), "retired")) }
		}
		unreadable = func(w *world) {
			ask := w.monitors.OnDisks
			w.monitors.OnDisks = func(ctx context.Context, host string, q instancemonitor.DiskQuestion,
			) (instancemonitor.DiskAnswer, error) {
				answer, err := ask(ctx, host, q)
				answer.Found, answer.Unknown = nil, answer.Found
				return answer, err
			}
		}
		known = func(w *world) {
			w.owner.KnownGroup = func(context.Context, string) ([]string, error) {
				return []string{"d1", "d2", dead}, nil
			}
		}
		peersDown = func(w *world) {
			for _, host := range []string{"d1", "d2"} {
				w.changeHost(host, novasim.HostChange{Power: "off"})
				w.must(w.nova.ForceDown(w.Context(), w.service(host), "broken"))
			}
		}
		hangs  = novasim.HostChange{StorageHangs: new(true)}
		member = func(w *world) { w.owner.IsFullMember = func() bool { return true } }
		mute   = func(host string) step {
			return func(w *world) {
				w.owner.MuteHosts = func(string, []string) map[string]bool { return map[string]bool{host: true} }
			}
		}
		slow    = func(took time.Duration, hosts ...string) step { return func(w *world) { w.slowDown(took, hosts...) } }
		allSlow = func(w *world) { w.slowDown(9*time.Second, "d1"); w.slowDown(20*time.Second, "d2", "d3") }
		// The owner has never heard the host's monitor.
		unheard  = func(w *world) { w.owner.LastMark = func() (time.Time, bool) { return time.Now(), false } }
		unasked  = func(w *world) { w.engine.AsksMonitors = false }
		unmarked = func(w *world) {
			w.changeHost(dead, novasim.HostChange{Monitor: novasim.MonitorAbsent})
			w.owner.LastMark = func() (time.Time, bool) { return time.Now(), false }
		}
	)
	// Unless a row changes that, d1 and d2 share the host's directory, and nothing is declared.
	for name, c := range map[string]struct {
		steps    []step
		requests string
		// waits is for how many minutes the engine waits for an answer. says is part of its last report.
		waits   int
		isBlank bool
		says    string
		// offersBlank is true if that report advises to give the disks up.
		offersBlank bool
	}{
		"all say yes":                     {steps: []step{allMounted}, requests: "checked"},
		"all say yes on Ceph":             {steps: []step{change(pool, dead, "d1", "d2", "d3")}, requests: "checked"},
		"one says no":                     {requests: "d1 d2"},
		"one says no, and is declared":    {steps: []step{declared}, requests: "d1 d2"},
		"one says no, and is disabled":    {steps: []step{disable("d3")}, requests: "checked"},
		"one has another pool":            {steps: []step{change(pool, dead, "d1", "d2"), change(otherPool, "d3")}, requests: "d1 d2"},
		"a disabled one has another pool": {steps: []step{change(otherPool, "d3"), disable("d3")}, requests: "d1 d2"},
		"one has a stale copy":            {steps: []step{staleCopy}, requests: "d1 d2"},
		"one is silent":                   {steps: []step{allMounted, change(silent, "d3")}, requests: "d1 d2"},
		"one is silent, and declared":     {steps: []step{allMounted, change(silent, "d3"), declared}, requests: "checked"},
		"all are silent, and declared":    {steps: []step{allMounted, allSilent, declared}, requests: "checked"},
		"one says no, the rest is declared": {steps: []step{change(silent, "d1", "d2"), declared}, waits: 5,
			says: "d3: does not find it; d1, d2: there is no response"},
		"all are silent": {steps: []step{allMounted, allSilent}, waits: 1, says: "there is no response",
			offersBlank: true},
		"none can read it": {steps: []step{unreadable}, waits: 1, says: "d1, d2: cannot read", offersBlank: true},
		"all say no":       {steps: []step{local}, says: "d1, d2, d3: does not find it", offersBlank: true},
		"the host had no monitor": {steps: []step{allMounted, unmarked}, waits: 1,
			says: "no fresh mark of src", offersBlank: true},
		"the storage hangs": {steps: []step{change(hangs, "d1", "d2")}, waits: 1,
			says: "the storage does not answer"},
		"one is slow, and says no":      {steps: []step{declared, slow(30*time.Second, "d3")}, requests: "d1 d2"},
		"all are slow, and one says no": {steps: []step{declared, allSlow}, requests: "d1"},
		"the silent one is mute": {steps: []step{local, change(silent, "d1"), mute("d1")}, says: "does not find it",
			offersBlank: true},
		"the host had no monitor, and is declared": {steps: []step{allMounted, unmarked, declared}, requests: "checked"},

		"evacuate: one says no":              {steps: []step{evacuates}, requests: "d1 d2"},
		"evacuate: all say no":               {steps: []step{evacuates, local}, requests: "scheduled", isBlank: true},
		"evacuate: all say no, and declared": {steps: []step{evacuates, local, declared}, says: "does not find it"},
		"evacuate: one may have it": {steps: []step{evacuates, local, change(silent, "d1")}, requests: "scheduled",
			waits: 1, isBlank: true},
		"evacuate: a site without monitors": {steps: []step{evacuates, local, unmarked, allSilent}, requests: "scheduled",
			isBlank: true},
		"evacuate: a host finds it without a mark": {steps: []step{evacuates, unmarked}, waits: 1,
			says: "no fresh mark of src", offersBlank: true},
		"evacuate: the peers are slow": {steps: []step{evacuates, unheard, allSlow}, requests: "d1"},
		"evacuate: the silent one is mute": {steps: []step{evacuates, local, change(silent, "d1"), mute("d1")},
			requests: "scheduled", isBlank: true},
		"known: the host is a full member": {steps: []step{known, change(hangs, "d1", "d2"), member}, waits: 1,
			says: "the storage does not answer"},
		"given up: the peers are slow": {steps: []step{waived, allSlow}, requests: "d1"},
		"known: the peers say yes":     {steps: []step{evacuates, known}, requests: "d1 d2"},
		"known: the peers are silent": {steps: []step{evacuates, known, change(silent, "d1", "d2")}, waits: 5,
			says: "has shared its storage, and no peer can take its disk (d1, d2: there is no response)"},
		"known: the peers are down":     {steps: []step{evacuates, known, peersDown}, says: "d1, d2: not up and enabled"},
		"known: the peers have lost it": {steps: []step{evacuates, known, local}, says: "d1, d2: does not find it"},
		"known: the owner hears nobody": {steps: []step{evacuates, known, unmarked, allSilent}, waits: 5,
			says: "there is no response"},
		"known: nobody is asked": {steps: []step{evacuates, unasked, known}, says: "has shared its storage"},
		"known: given up":        {steps: []step{waived, known, peersDown}, requests: "scheduled", isBlank: true},
		"given up: one says no":  {steps: []step{waived}, requests: "d1 d2"},
		"given up: all say no":   {steps: []step{waived, local, declared}, requests: "scheduled", isBlank: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulatePeers(t, disks(4), func(w *world) {
				w.askMonitors()
				for _, step := range c.steps {
					step(w)
				}
				requests := w.watchRequests()
				took := w.run(nil)
				if got := requests(); got != c.requests {
					t.Errorf("requests: got %q, want %q", got, c.requests)
				}
				if int(took.Minutes()) != c.waits || c.waits > 0 && took%time.Minute > 20*time.Second {
					t.Errorf("the evacuation took %v, want it to wait for %d minutes", took, c.waits)
				}
				says := statusText(w.lastReport)
				if !strings.Contains(says, c.says) || strings.Contains(says, "--give-up-disks") != c.offersBlank {
					t.Errorf("want %q, and blank disks on offer (%v), in: %s", c.says, c.offersBlank, says)
				}
				for _, i := range w.cloud.State().Instances[:4] {
					if i.Blank != c.isBlank || (i.Host == dead) != (c.requests == "") {
						t.Errorf("%s is on %s; its disk is blank: %v", i.Name, i.Host, i.Blank)
					}
				}
			})
		})
	}
}

func TestNoDiskIsGivenUpUntilTheKnownSharingIsRead(t *testing.T) {
	simulatePeers(t, append(disks(1), novasim.Batch{Host: dead, Name: "volume"}), func(w *world) {
		w.engine.Policy.Rules.LocalDisks = rules.Evacuate
		readable := time.Now().Add(5 * time.Minute)
		w.owner.KnownGroup = func(context.Context, string) ([]string, error) {
			if time.Now().Before(readable) {
				return nil, errors.New("cibadmin timed out")
			}
			return nil, nil
		}
		w.run(func() {
			time.Sleep(4 * time.Minute)
			if n := len(w.cloud.Migrations(dead)); n != 1 {
				w.Errorf("requests before the read: got %d, want only that of the volume", n)
			}
		})
		if left := w.cloud.Servers(dead); len(left) > 0 {
			w.Errorf("%d instances are left after the read", len(left))
		}
	})
}

func TestInstancesOnVolumesWaitForNoAnswer(t *testing.T) {
	simulateSharedDisks(t, append(disks(1), novasim.Batch{Host: dead, Name: "volume"}), func(w *world) {
		w.changeHosts(novasim.HostChange{Monitor: novasim.MonitorUnreachable}, "d1", "d2", "d3")
		w.run(func() {
			time.Sleep(time.Second)
			if n := len(w.cloud.Migrations(dead)); n != 1 {
				w.Errorf("requests after a second: got %d, want 1", n)
			}
			time.Sleep(30 * time.Second)
			if p := w.latestReport(); p.Failed > 0 || !strings.Contains(statusText(p), "keeps asking") {
				w.Errorf("while it waits, %d have failed, and it says: %s", p.Failed, statusText(p))
			}
			w.changeHost("d2", novasim.HostChange{Monitor: novasim.MonitorRuns})
		})
		w.expectDisksOn(map[string]int{"d2": 1})
	})
}

func TestAskingDelaysTheFirstRequestOnlyByTheAnswer(t *testing.T) {
	for _, batches := range [][]novasim.Batch{disks(2), append(disks(2), novasim.Batch{Host: dead, Name: "volume"})} {
		simulateSharedDisks(t, batches, func(w *world) {
			w.changeHost("d3", novasim.HostChange{Storage: "nfs"})
			want := len(w.cloud.Servers(dead))
			w.run(func() {
				time.Sleep(1400 * time.Millisecond)
				if n := len(w.cloud.Migrations(dead)); n != want {
					w.Errorf("requests after 1.4 s: got %d, want %d", n, want)
				}
			})
		})
	}
}

func TestASlowHostDelaysTheFirstRequestBySixSecondsUnlessItIsMute(t *testing.T) {
	for isMute, want := range map[bool]int{false: 6, true: 0} {
		simulateSharedDisks(t, disks(2), func(w *world) {
			w.slowDown(instancemonitor.LookTimeout, "d3")
			w.owner.MuteHosts = func(string, []string) map[string]bool { return map[string]bool{"d3": isMute} }
			w.run(func() {
				got := 0
				for time.Sleep(1400 * time.Millisecond); len(w.cloud.Migrations(dead)) == 0; time.Sleep(time.Second) {
					got++
				}
				if got != want {
					w.Errorf("mute: %v: the first request is %d s late, want %d s", isMute, got, want)
				}
			})
		})
	}
}

// The mount vanishes while the request waits for a login.
func TestNoRequestNamesAHostOnAnOldAnswer(t *testing.T) {
	simulateSharedDisks(t, disks(1), func(w *world) {
		w.changeHost("d2", novasim.HostChange{Storage: "its own"})
		var isSlow atomic.Bool
		w.engine.Nova = slowLogin{w.engine.Nova, func() {
			if !isSlow.Swap(true) {
				w.changeHost("d1", novasim.HostChange{Mounted: new(false)})
				time.Sleep(20 * time.Second)
			}
		}}
		w.run(nil)
		w.expectDisksOn(map[string]int{dead: 1})
	})
}

// slowLogin calls before at each login for a request.
type slowLogin struct {
	evacuate.Nova
	before func()
}

func (n slowLogin) Ready(ctx context.Context) error {
	n.before()
	return n.Nova.Ready(ctx)
}

func TestNoDiskMovesOnAMarkThatTheRecordLacks(t *testing.T) {
	simulateSharedDisks(t, disks(2), func(w *world) {
		var isNoted atomic.Bool
		began := time.Now()
		w.owner.LastMark = func() (time.Time, bool) { return began, isNoted.Load() }
		w.owner.NoteMark = func(_ context.Context, kind instancemonitor.StorageKind) error {
			if n := len(w.cloud.Migrations(dead)); n > 0 || kind != instancemonitor.Files {
				w.Errorf("the mark in %s is noted after %d requests", kind, n)
			}
			if time.Since(began) < 2*time.Minute {
				return errors.New("the CIB takes no write")
			}
			isNoted.Store(true)
			return nil
		}
		w.run(nil)
		w.expectDisksOnPeers(2)
	})
}

func TestARetryThatIsBoundToAHostWaitsWhileThatSaysNo(t *testing.T) {
	simulateSharedDisks(t, disks(1), func(w *world) {
		instance := func() novasim.InstanceState { return w.cloud.State().Instances[0] }
		w.changeHost("d2", novasim.HostChange{Monitor: novasim.MonitorUnreachable})
		w.changeHost("d1", novasim.HostChange{CutOff: new(true)})
		w.run(func() {
			for instance().VMState != "error" {
				time.Sleep(100 * time.Millisecond)
			}
			w.changeHost("d2", novasim.HostChange{Monitor: novasim.MonitorRuns})
			w.changeHost("d1", novasim.HostChange{CutOff: new(false), Mounted: new(false)})
			time.Sleep(time.Minute)
			w.cloud.Undefine(instance().ID, "d1")
			time.Sleep(12 * time.Minute)
			w.expectAlert("only be retried on d1", "does not find it")
			w.changeHost("d1", novasim.HostChange{Mounted: new(true)})
		})
		w.expectDisksOn(map[string]int{"d1": 1})
	})
}

// The only host that had the disk dies during the rebuild, and so does the owner. The record has lost the host's mark. The
// open evacuation would make the instance's own host delete the disk.
func TestADiskThatWasSentIsNeverTakenForALocalOne(t *testing.T) {
	for _, after := range []time.Duration{1500 * time.Millisecond, 4 * time.Second} {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			simulateSharedDisks(t, disks(1), func(w *world) {
				w.changeHost("d2", novasim.HostChange{Mounted: new(false)})
				ctx, stop := context.WithTimeout(w.Context(), after)
				defer stop()
				_ = w.engine.Run(ctx)
				w.changeHost("d1", novasim.HostChange{Power: "off"})
				w.must(w.nova.ForceDown(w.Context(), w.service("d1"), record.ReasonPrefix))
				w.takeOver()
				w.owner.LastMark = func() (time.Time, bool) { return time.Now().Add(-time.Minute), false }
				w.engine.Monitors, w.engine.AsksMonitors = w.monitors, true
				w.owner.CanReturn = func() bool { return true }
				w.run(func() {
					time.Sleep(12 * time.Minute)
					w.expectAlert(dead + " stays off")
					w.changeHost("d2", novasim.HostChange{Mounted: new(true)})
				})
				w.expectDisksOn(map[string]int{"d2": 1})
			})
		})
	}
}

func TestAfterARefusalAHostThatSaysYesIsNamed(t *testing.T) {
	simulateSharedDisks(t, disks(8), func(w *world) {
		w.declareAll("true")
		w.changeHost("d3", novasim.HostChange{Monitor: novasim.MonitorUnreachable})
		requests := w.watchRequests()
		w.run(nil)
		w.expectDisksOnPeers(8)
		w.expectAlert("missing on d3")
		if got := requests(); got != "checked d1 d2" {
			w.Errorf("requests: got %q, want none that names d3", got)
		}
	})
}

func TestAHostThatNovaHasRefusedIsNotNamed(t *testing.T) {
	simulateSharedDisks(t, disks(2), func(w *world) {
		ask := w.monitors.OnDisks
		w.monitors.OnDisks = func(ctx context.Context, host string, q instancemonitor.DiskQuestion,
		) (instancemonitor.DiskAnswer, error) {
			return ask(ctx, strings.Replace(host, "d3", "d1", 1), q) // its monitor is wrong
		}
		full := 20
		w.changeHosts(novasim.HostChange{Capacity: &full}, "d1", "d2")
		w.owner.CanReturn = func() bool { return true }
		w.run(nil)
		w.expectDisksOn(map[string]int{dead: 2})
	})
}

func TestADiskThatAHostHasFoundIsNotGivenUpWhenThatFallsSilent(t *testing.T) {
	simulateSharedDisks(t, disks(1), func(w *world) {
		w.engine.Policy.Rules.LocalDisks = rules.Evacuate
		w.changeHosts(novasim.HostChange{Capacity: new(20)}, "d1", "d2")
		w.run(func() {
			time.Sleep(5 * time.Second)
			w.changeHosts(novasim.HostChange{Monitor: novasim.MonitorUnreachable}, "d1", "d2")
		})
		w.expectDisksOn(map[string]int{dead: 1})
	})
}
