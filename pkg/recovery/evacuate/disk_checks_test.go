package evacuate_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// simulateMissingMount declares that all hosts share their disks. d3, which the scheduler prefers, does not.
func simulateMissingMount(t *testing.T, batches []novasim.Batch, test func(w *world)) {
	t.Helper()
	simulateSharedDisks(t, batches, func(w *world) {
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
		w.expectDisksOnPeers(8)
		w.expectAlert("missing on d3")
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

// The refused instance has moved by then. Each other one fails once, after which its request would name a host.
func TestDiskCheckOutlastsTheOwnerAndTheDeclaration(t *testing.T) {
	for _, declaration := range []string{"true", "false"} {
		simulateMissingMount(t, disks(3), func(w *world) {
			ctx, stop := context.WithCancel(w.Context())
			report := w.engine.OnProgress
			w.engine.Policy.MaxInFlight, w.engine.Policy.Rules.LocalDisks = 1, rules.Evacuate
			w.engine.Policy.RetryMin = time.Nanosecond
			w.engine.OnProgress = func(p evacuate.Progress) {
				if report(p); p.Done == 1 {
					stop()
				}
			}
			_ = w.engine.Run(ctx)
			w.engine.OnProgress = report
			w.engine = w.nextOwner()
			if declaration == "false" { // and the host is fenced again
				time.Sleep(time.Minute)
				w.engine.Marker.Gen, w.engine.Marker.Since = 2, time.Now()
			}
			w.declareAll(declaration)
			w.changeHost("d1", novasim.HostChange{Fail: new("libvirtError")})
			w.run(nil)
			w.expectDisksOnPeers(3)
			if toD3 := len(w.cloud.Migrations("d3")); toD3 > 2 {
				w.Errorf("shared_disks=%s: d3 has had %d requests", declaration, toD3)
			}
		})
	}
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
		w.expectAlert("missing on d", "resume --give-up-disks "+dead)
		if got := len(w.cloud.Migrations(dead)); got != 3*4 {
			w.Errorf("requests: got %d, want four for each", got)
		}

		w.engine = w.nextOwner()
		w.engine.Policy.Rules.GivesUpDisks = true
		w.run(nil)
		if on := w.countByHost("disk"); on[dead] > 0 {
			w.Errorf("after the disks were given up, the instances are on %v", on)
		}
	})
}

// A lost request has left an open record, and an allocation. Nova then forces no host, and records cross.
func TestDiskCheckEndsIfNovaForcesNoHost(t *testing.T) {
	simulateMissingMount(t, disks(1), func(w *world) {
		w.changeHost("d3", novasim.HostChange{Compute: "kill"})
		w.changeHost("d1", novasim.HostChange{Storage: "its own"})
		ctx, cancel := context.WithTimeout(w.Context(), time.Hour)
		defer cancel()
		time.AfterFunc(10*time.Second, func() {
			w.changeHost("d3", novasim.HostChange{Power: "off"})
			w.must(w.nova.ForceDown(ctx, w.service("d3"), "broken"))
		})
		_ = w.engine.Run(ctx)
		w.expectAlert("missing on d1", dead+" stays off", "resume --give-up-disks")
		if got := len(w.cloud.Migrations(dead)); got > 5 {
			w.Errorf("requests: got %d, want at most 5", got)
		}
	})
}

// ruleOut is an outlook in which the scheduler would refuse one host.
type ruleOut string

func (ruleOut) Add(_, _ string)                   {}
func (o ruleOut) Fit(_, host string) evacuate.Fit { return evacuate.Fit{Refused: host == string(o)} }

func TestDiskCheckForcesOnlyAHostThatTheSchedulerWouldAccept(t *testing.T) {
	group := func(name string, hosts ...string) func(*world) {
		return func(w *world) { w.cloud.SetAggregate(nova.Aggregate{Name: name, Hosts: hosts}) }
	}
	for name, c := range map[string]struct {
		prepare func(*world)
		want    string
	}{
		"d1 is in another aggregate": {group("gpu", "d1"), "d2"},
		"d2 lacks the host's":        {group("fast", dead, "d1", "d3"), "d1"},
		"both do":                    {group("fast", dead, "d3"), dead},
		"d2 is a reserved host in use": {func(w *world) {
			w.engine.Policy.Reserve = "spare"
			group("gpu", "d1")(w)
			group("spare", "d2")(w)
		}, "d2"},
		"a slow forecast rules d1 out": {func(w *world) {
			w.engine.Forecast = func(context.Context, string) (evacuate.Forecast, error) {
				time.Sleep(time.Minute)
				return func() evacuate.Outlook { return ruleOut("d1") }, nil
			}
		}, "d2"},
		"d1 is full": {func(w *world) { w.changeHost("d1", novasim.HostChange{Capacity: new(20)}) }, "d2"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateMissingMount(t, disks(4), func(w *world) {
				c.prepare(w)
				w.run(nil)
				w.expectDisksOn(map[string]int{c.want: 4})
			})
		})
	}
}

func TestDiskCheckLeavesStoppedInstancesStopped(t *testing.T) {
	batches := append(disks(1), novasim.Batch{Host: dead, Name: "disk", FromImage: true, VMState: "stopped"})
	for _, storage := range []string{"nfs", "its own"} {
		simulateMissingMount(t, batches, func(w *world) {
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
