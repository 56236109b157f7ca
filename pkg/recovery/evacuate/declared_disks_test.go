package evacuate_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// simulateMissingMount declares that all hosts share their disks. d3, which the scheduler prefers, does not. No
// monitor is asked.
func simulateMissingMount(t *testing.T, batches []novasim.Batch, test func(w *world)) {
	t.Helper()
	simulateSharedDisks(t, batches, func(w *world) {
		w.engine.AsksMonitors = false
		w.declareAll("true")
		test(w)
	})
}

func (w *world) declareAll(shared string) {
	var hosts []string
	for _, h := range w.cloud.State().Hosts {
		hosts = append(hosts, h.Name)
	}
	w.cloud.SetAggregate(nova.Aggregate{Name: "nfs", Hosts: hosts, Metadata: map[string]string{rules.SharedDisks: shared}})
}

func disks(n int) []novasim.Batch {
	return []novasim.Batch{{Host: dead, Count: n, Name: "disk", FromImage: true}}
}

func (w *world) expectDisksOn(want map[string]int) {
	w.Helper()
	if got := w.countByHost("disk"); !maps.Equal(got, want) {
		w.Errorf("the instances with disks: got %v, want %v", got, want)
	}
}

func (w *world) expectDisksOnPeers(n int) {
	w.Helper()
	if on := w.countByHost("disk"); on["d1"]+on["d2"] != n {
		w.Errorf("the instances with disks: got %v, want %d on d1 and d2", on, n)
	}
}

func (w *world) expectAlert(parts ...string) {
	w.Helper()
	says := record.Join(w.latestReport().Messages...)
	isMissing := func(part string) bool { return !strings.Contains(says.String(), part) }
	if says.Urgency != record.ActionRequired || slices.ContainsFunc(parts, isMissing) {
		w.Errorf("want an alert with %q, got: %s", parts, says)
	}
}

func TestDiskCheckFindsAMissingMount(t *testing.T) {
	volumes := []novasim.Batch{{Host: dead, Name: "volume"}, {Host: dead, Name: "volume", BootVolume: true}}
	simulateMissingMount(t, append(disks(8), volumes...), func(w *world) {
		w.run(nil)
		w.expectDisksOn(map[string]int{dead: 8})
		w.expectAlert("d3: Nova has not found it")
		if on := w.countByHost("volume"); on["d3"] != 2 {
			w.Errorf("the instances with only volumes: got %v, want both on d3", on)
		}
	})
}

func TestDiskCheckCostsNothingOnSoundStorage(t *testing.T) {
	simulateMissingMount(t, disks(8), func(w *world) {
		w.changeHost("d3", novasim.HostChange{Storage: "nfs"})
		w.run(nil)
		w.expectDisksOn(map[string]int{"d3": 8})
		isAlert := slices.ContainsFunc(w.latestReport().Messages, record.Message.NeedsOperator)
		if r := w.cloud.Report(); r.MostAccepted != 1 || isAlert {
			w.Errorf("%+v; %v", r, w.latestReport().Messages)
		}
	})
}

func TestDiskCheckOutlastsTheOwnerAndTheDeclaration(t *testing.T) {
	simulateMissingMount(t, disks(3), func(w *world) {
		ctx, stop := context.WithTimeout(w.Context(), 10*time.Second)
		defer stop()
		w.engine.Policy.MaxInFlight, w.engine.Policy.Rules.LocalDisks = 1, rules.Evacuate
		_ = w.engine.Run(ctx)
		w.takeOver()
		w.declareAll("false")
		w.run(nil)
		w.expectDisksOn(map[string]int{dead: 3})
	})
}

func TestDiskCheckLetsTheSchedulerTryARepairedMount(t *testing.T) {
	simulateMissingMount(t, disks(3), func(w *world) {
		w.run(func() {
			time.Sleep(8 * time.Second)
			w.changeHost("d3", novasim.HostChange{Storage: "nfs"})
		})
		w.expectDisksOn(map[string]int{"d3": 3})
	})
}

// fenceAgain replaces the engine with that of a new fencing. first is that of the record's first generation.
func (w *world) fenceAgain(first time.Time) {
	r := record.NewlyFenced(dead, "", record.Stamp{At: first, By: "me"})
	if now := time.Now(); now.After(first) {
		r = r.NextGeneration("", record.Stamp{At: now, By: "me"})
	}
	w.must(w.cloud.SetService(dead, nova.ServiceChange{Status: new("enabled")}))
	w.takeOver()
	w.engine.Marker.Gen, w.engine.Marker.Since, w.engine.PriorClaim, w.engine.Unconfirmed = r.Gen, r.Since, "", false
	w.owner.FencingTime = func(c history.Clock, marker record.NovaMarker) history.FencingTime {
		return c.RecordedFencing(r, marker, "me", history.FirstSeen{})
	}
}

func TestAfterTheLastRefusalTheAlertSaysHowToTryARepairedMount(t *testing.T) {
	simulateMissingMount(t, disks(3), func(w *world) {
		first := time.Now()
		w.run(nil)
		says := statusText(w.latestReport())
		if !strings.Contains(says, "nova-evac host --fence "+dead) || strings.Contains(says, "--give-up-disks") {
			w.Errorf("want another fencing, and no advice to give the disks up, got: %s", says)
		}

		w.changeHost("d3", novasim.HostChange{Storage: "nfs"})
		time.Sleep(time.Minute)
		w.fenceAgain(first)
		w.run(nil)
		w.expectDisksOn(map[string]int{"d3": 3})
	})
}

func TestARefusalBeforeTheFencingRaisesNoAlert(t *testing.T) {
	for _, isSameRecord := range []bool{false, true} {
		simulateMissingMount(t, disks(3), func(w *world) {
			first := time.Now()
			w.run(nil)
			w.expectAlert("d3: Nova has not found it")
			w.changeHost("d3", novasim.HostChange{Storage: "nfs"})
			time.Sleep(30 * time.Minute)
			if !isSameRecord {
				first = time.Now()
			}
			w.fenceAgain(first)
			alert := w.captureReport("missing on d3")
			w.run(nil)
			w.expectDisksOn(map[string]int{"d3": 3})
			if *alert != "" {
				w.Errorf("no host has refused anything since the fencing: %s", *alert)
			}
		})
	}
}

// Only d3 gets the disks after its refusals, so the requests have to name it.
func TestARefusalOutweighsAMonitorOnlyInItsOwnOutage(t *testing.T) {
	for isSameRecord, want := range map[bool]string{false: "d3", true: dead} {
		simulateMissingMount(t, disks(3), func(w *world) {
			first := time.Now()
			w.run(nil)
			w.changeHost("d3", novasim.HostChange{Storage: "nfs"})
			w.changeHosts(novasim.HostChange{Storage: "its own"}, "d1", "d2")
			time.Sleep(30 * time.Minute)
			if !isSameRecord {
				first = time.Now()
			}
			w.fenceAgain(first)
			w.askMonitors()
			w.run(nil)
			w.expectDisksOn(map[string]int{want: 3})
		})
	}
}

func TestARefusalInAnEarlierOutageStillKeepsTheDisks(t *testing.T) {
	simulateMissingMount(t, disks(3), func(w *world) {
		w.run(nil)
		time.Sleep(30 * time.Minute)
		w.declareAll("false")
		w.fenceAgain(time.Now())
		w.engine.Policy.Rules.LocalDisks = rules.Evacuate
		w.run(nil)
		w.expectDisksOn(map[string]int{dead: 3})
	})
}

func TestADeclarationAloneNamesNoHost(t *testing.T) {
	simulateMissingMount(t, disks(3), func(w *world) {
		w.cloud.SetAggregate(nova.Aggregate{Name: "nfs", Hosts: []string{dead, "d1", "d2"},
			Metadata: map[string]string{rules.SharedDisks: "true"}})
		w.run(nil)
		w.expectDisksOn(map[string]int{dead: 3})
		w.expectAlert("d3: not declared", "install the instance monitors")
	})
}

func TestDiskCheckSurvivesALockError(t *testing.T) {
	simulateMissingMount(t, disks(1), func(w *world) {
		w.changeHost("d3", novasim.HostChange{Storage: "nfs", Fail: new(`Failed to get "write" lock`)})
		w.changeHost("d1", novasim.HostChange{Storage: "its own"})
		w.changeHost("d2", novasim.HostChange{Storage: "its own"})
		took := w.run(func() {
			time.Sleep(90 * time.Second)
			w.changeHost("d3", novasim.HostChange{Fail: new("")})
		})
		w.expectDisksOn(map[string]int{"d3": 1})
		if took > 3*time.Minute {
			w.Errorf("it has arrived after %v", took)
		}
	})
}

func TestDiskCheckKeepsFalselyDeclaredDisksUntilTheyAreGivenUp(t *testing.T) {
	batches := append(disks(3), novasim.Batch{Host: "d4"}, novasim.Batch{Host: "d5"})
	simulateCloud(t, novasim.Config{Instances: batches}, func(w *world) {
		w.declareAll("true")
		w.run(nil)
		w.expectDisksOn(map[string]int{dead: 3})
		w.expectAlert("Nova has not found it", "nova-evac check")
		if got := len(w.cloud.Migrations(dead)); got != 3*4 {
			w.Errorf("requests: got %d, want four for each", got)
		}

		w.takeOver()
		w.engine.Policy.Rules.GivesUpDisks = true
		w.run(nil)
		if on := w.countByHost("disk"); on[dead] > 0 {
			w.Errorf("after the disks were given up, the instances are on %v", on)
		}
	})
}

func TestDiskCheckLeavesStoppedInstancesStopped(t *testing.T) {
	batches := append(disks(1), novasim.Batch{Host: dead, Name: "disk", FromImage: true, VMState: "stopped"})
	for _, storage := range []string{"nfs", "its own"} {
		simulateSharedDisks(t, batches, func(w *world) {
			w.changeHost("d3", novasim.HostChange{Storage: storage})
			w.engine.Nova = novasim.Direct{Cloud: w.cloud} // it has microversion 2.95
			w.engine.Policy.Rules.Instances = rules.List{{Action: rules.Stopped, What: rules.All}}
			w.run(nil)
			time.Sleep(time.Minute)
			for _, i := range w.cloud.State().Instances {
				if strings.HasPrefix(i.Name, "disk") && (i.Host == dead || i.VMState != "stopped") {
					w.Errorf("d3 has %s: %s is %s on %s", storage, i.Name, i.VMState, i.Host)
				}
			}
		})
	}
}
