package evacuate_test

import (
	"context"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func TestSoftDeletedInstanceIsIgnored(t *testing.T) {
	batches := []novasim.Batch{{Count: 6, Host: dead}, {Count: 20, Host: dead, VMState: "soft-delete"}}
	simulateCloud(t, novasim.Config{Instances: batches}, func(w *world) {
		w.run(nil)
		if r := w.cloud.Report(); r.Evacuated != 6 || w.lastReport.Counts != (record.Counts{Total: 6, Done: 6}) {
			w.Errorf("%+v, reported %+v", r, w.lastReport.Counts)
		}
	})
}

// More instances are unclear than there are slots, and they count as an earlier tier than the others.
func TestUnclearInstancesDelayNoOtherAndKeepTheEvacuationOpen(t *testing.T) {
	batches := []novasim.Batch{{Count: 6, Host: dead, Tags: []string{"late"}}, {Count: 5, Host: dead, VMState: "soft-delete"}}
	simulateCloud(t, novasim.Config{Instances: batches}, func(w *world) {
		w.engine.Policy.Rules.Tiers = rules.Tiers{{Tier: 2000, Selector: rules.Rule{What: "tag", Name: "late"}}}
		w.addFault(api.Fault{Match: api.Match{Kind: "server"}, Status: 500, For: "1h"})
		took := w.run(func() {
			time.Sleep(time.Minute)
			last := w.latestReport()
			if n := w.cloud.Report().Evacuated; n != 6 || last.Failed != 5 || record.Join(last.Messages...).Urgency != record.ActionRequired {
				w.Errorf("%d have arrived, and %d failed: %s", n, last.Failed, statusText(last))
			}
		})
		if took < time.Hour {
			w.Errorf("it was over after %v", took)
		}
	})
}

// foreignProjectNova is a Nova whose user may list the instances of other projects, and not touch them.
type foreignProjectNova struct {
	evacuate.Nova
	requests atomic.Int32
}

func (n *foreignProjectNova) Evacuate(_ context.Context, id, _ string) error {
	n.requests.Add(1)
	return &nova.Error{Kind: nova.ErrNotFound, Code: 404, Message: "Instance " + id + " could not be found."}
}

func TestNotFoundForAListedInstanceIsAFailure(t *testing.T) {
	simulate(t, 1, func(w *world) {
		refusing := &foreignProjectNova{Nova: w.nova}
		w.engine.Nova = refusing
		ctx, cancel := context.WithTimeout(w.Context(), 2*time.Minute)
		defer cancel()
		if err := w.engine.Run(ctx); err == nil {
			w.Error("the evacuation is over")
		}
		says := record.Join(w.lastReport.Messages...)
		if n := refusing.requests.Load(); n > 5 || w.lastReport.Failed != 1 || says.Urgency != record.ActionRequired || !strings.Contains(says.String(), "could not be found") {
			w.Errorf("%d requests, %d failed: %s", n, w.lastReport.Failed, says)
		}
	})
}

func TestOlderNovaHasTheTaskEndedFirst(t *testing.T) {
	batches := []novasim.Batch{{Host: dead}, {Host: dead, VMState: "stopped"}, {Host: dead, VMState: "error"}}
	simulateCloud(t, novasim.Config{Instances: batches, RefusesTasks: true}, func(w *world) {
		before := w.cloud.Servers(dead)
		for _, i := range before {
			w.must(w.cloud.Rebuild(i.ID, ""))
		}
		time.Sleep(time.Minute) // a fresh task of a rebuild may be somebody else's evacuation
		if took := w.run(nil); took > 20*time.Second {
			w.Errorf("it took %v", took)
		}
		w.requireAllEvacuated(3, 1)
		for n, want := range []string{"active", "stopped", "active"} {
			if i, err := w.cloud.Server(before[n].ID); err != nil || i.VMState != want {
				w.Errorf("it was %s, and is %s: %v", before[n].VMState, i.VMState, err)
			}
		}
	})
}

func TestPostCopyMigrationIsSentToItsGuest(t *testing.T) {
	cfg := novasim.Config{PostCopy: true, MoveTime: time.Second, LandTime: time.Minute}
	simulateCloud(t, cfg, func(w *world) {
		w.changeHost(dead, novasim.HostChange{Power: "on"})
		ids, err := w.cloud.AddInstances(novasim.Batch{Host: dead})
		w.must(err)
		w.must(w.cloud.LiveMigrate(ids[0], "d3", "req-operator"))
		time.Sleep(2 * time.Second)
		w.changeHost(dead, novasim.HostChange{Power: "off"})
		seen := w.captureReport("on d3: virsh shutdown")
		w.run(func() {
			time.Sleep(time.Minute)
			w.cloud.DestroyGuest("vm-1", "d3")
		})
		if r := w.cloud.Report(); len(r.Breaches) > 0 || *seen == "" {
			w.Errorf("%+v; the operator was told: %q", r, *seen)
		}
	})
}

// Another client has evacuated the instance twice, and each rebuild has failed after its guest had started.
func TestEveryLeftoverGuestIsNamedAndTheDestinationsLast(t *testing.T) {
	simulate(t, 1, func(w *world) {
		i := w.cloud.State().Instances[0]
		w.must(w.cloud.SetService(dead, nova.Down("")))
		for _, host := range []string{"d1", "d2"} {
			w.changeHost(host, novasim.HostChange{CutOff: new(true)})
			w.must(w.cloud.Evacuate(i.ID, host, false, "req-"+host))
			time.Sleep(time.Minute)
			w.changeHost(host, novasim.HostChange{CutOff: new(false)})
		}
		seen := w.captureReport("remove the leftover guest")
		w.run(func() {
			time.Sleep(10 * time.Minute)
			w.cloud.Undefine(i.ID, "d1")
			w.cloud.Undefine(i.ID, "d2")
		})
		if !regexp.MustCompile(`On d1, remove .* Only then, on d2, remove `).MatchString(*seen) {
			w.Errorf("nova-evac said %q", *seen)
		}
	})
}
