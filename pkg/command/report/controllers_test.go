package report

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// outage is the state of Nova, of the record and of the owner's journal after compute-1 was fenced at t0.
type outage struct {
	fakeNova
	service nova.Service
	record  *record.Record
	journal []event.Event
	onHost  map[string]nova.Server
	logs    map[string][]nova.Action
	off     []string // the guests that do not run
}

// newOutage returns an evacuation in progress: "moved" is on another host, and the owner has skipped "kept", "idle" and
// "removed", which its user has deleted since.
func newOutage() *outage {
	r := record.NewlyFenced("compute-1", "", record.Stamp{At: t0, By: "ctl1"}).Claimed("ctl1", false, t0)
	o := &outage{
		records: []nova.Migration{evacuated(1, "moved", "compute-1", 2)},
		deleted: []string{"removed"},
		service: nova.Service{Host: "compute-1", ForcedDown: true, DisabledReason: r.NovaMarker().DisabledReason()},
		record:  &r, onHost: map[string]nova.Server{}, logs: map[string][]nova.Action{},
	}
	o.log(0, event.Event{Name: event.Fenced, Since: t0, By: "ctl1"})
	o.log(1, event.Event{Name: event.Claimed, Owner: "ctl1", Claim: r.Claim})
	for _, id := range []string{"kept", "idle", "removed"} {
		o.log(2, event.Event{Name: event.Skipped, Instance: id, InstanceName: id, Why: id + " stays by a rule."})
	}
	o.act(-900, "kept", "create", "active")
	o.act(-900, "idle", "create", "active")
	o.act(-800, "idle", "stop", "stopped")
	return o
}

func (o *outage) log(at int, e event.Event) {
	e.Time, e.Host, e.Gen, e.ID = after(at), "compute-1", o.record.Gen, o.record.ID
	o.journal = append(o.journal, e)
}

// act adds an action of an instance on the host, which ends in vmState.
func (o *outage) act(at int, id, action, vmState string) {
	name, byNova := strings.CutSuffix(action, " by Nova")
	o.logs[id] = slices.Insert(o.logs[id], 0, nova.Action{Name: name, Started: after(at), ByNova: byNova})
	o.onHost[id] = nova.Server{ID: id, Name: id, Host: "compute-1", VMState: vmState}
}

func (o *outage) finish() { o.record = new(o.record.Finished(after(20))) }

// returnHost returns the host to service at second 300. Its guests are still off.
func (o *outage) returnHost() {
	o.record = new(o.record.Returned("", after(300)))
	o.service, o.off = nova.Service{Host: "compute-1", Up: true, Enabled: true}, []string{"kept"}
	o.records[0].Status, o.records[0].Updated = nova.StatusCompleted, after(300)
}

func (o *outage) restart() { o.act(310, "kept", "reboot", "active"); o.off = nil }

func (o *outage) deleteRecord() { o.log(320, event.Event{Name: event.RecordDeleted}); o.record = nil }

func (o *outage) Servers(context.Context, string) ([]nova.Server, error) {
	return slices.Collect(maps.Values(o.onHost)), nil
}

func (o *outage) Actions(_ context.Context, id string) ([]nova.Action, error) { return o.logs[id], nil }

func (o *outage) IsGuestRunning(_ context.Context, id string) (bool, error) {
	return !slices.Contains(o.off, id), nil
}

func (o *outage) report(t *testing.T, journal []event.Event, gen int) Report {
	t.Helper()
	f, err := SelectFencing(o.record, journal, gen, "ctl1")
	if err != nil {
		t.Fatal(err)
	}
	facts, err := Gather(t.Context(), o, o.service, f, func() time.Time { return after(20000) })
	if err != nil {
		t.Fatal(err)
	}
	return Build(facts)
}

// statesOf lists the instances that Nova knows.
func statesOf(r Report) string {
	var all []string
	for _, i := range r.Instances {
		if i.State != Deleted {
			all = append(all, fmt.Sprintf("%s=%s", i.ID, i.State))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestEveryControllerReportsTheSame(t *testing.T) {
	const down, returned = "idle=left kept=left moved=back", "idle=returned kept=returned moved=back"
	const keptDown = "idle=returned kept=left moved=back"
	over := func(o *outage) { o.returnHost(); o.restart(); o.deleteRecord() }
	for _, c := range []struct {
		name   string
		change func(*outage)
		want   string
	}{
		{"in progress", func(*outage) {}, "idle=waiting kept=waiting moved=back"},
		{"the record is lost", func(o *outage) { o.record = nil }, "idle=waiting kept=waiting moved=back"},
		{"evacuated", (*outage).finish, down},
		{"forgotten", func(o *outage) { o.deleteRecord(); o.service.DisabledReason = nova.DisownedReason }, down},
		{"the host has returned, and a guest is off", (*outage).returnHost, keptDown},
		{"the guest is restarted", func(o *outage) { o.returnHost(); o.restart() }, returned},
		{"the record is deleted", over, returned},
		{"the host has resumed the guest", func(o *outage) { o.returnHost(); o.deleteRecord() }, returned},
		{"the power sync has stopped the guest", func(o *outage) {
			o.returnHost()
			o.act(305, "kept", "stop by Nova", "stopped")
			o.deleteRecord()
		}, keptDown},
		{"the restart has failed", func(o *outage) { o.returnHost(); o.act(310, "kept", "reboot", "error") }, keptDown},
		{"its user has stopped it since", func(o *outage) { over(o); o.act(900, "kept", "stop", "stopped") }, returned},
		{"other instances have come to the host", func(o *outage) {
			over(o)
			o.act(900, "new", "create", "active")
			o.act(-900, "migrated", "create", "active")
			o.act(900, "migrated", "live-migration", "active")
		}, returned},
		{"an instance was evacuated after a hold of hours", func(o *outage) {
			o.returnHost()
			o.records = append(o.records, evacuated(2, "late", "compute-1", 9000))
			o.records[0].Updated = after(9500)
			o.log(9600, event.Event{Name: event.RecordDeleted})
			o.record = nil
		}, "idle=returned kept=returned late=back moved=back"},
		{"the journals lack a later fencing", func(o *outage) {
			over(o)
			o.records = append(o.records, evacuated(2, "next", "compute-1", 900))
		}, "idle=returned kept=returned next=back"},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOutage()
			c.change(o)
			owner := o.report(t, o.journal, 0)
			if got := statesOf(owner); got != c.want {
				t.Errorf("the owner reports %s, want %s", got, c.want)
			}
			owner.Counts.Instances -= owner.Counts.Deleted // only the owner's journal has those
			owner.Counts.Deleted = 0
			hostEvents := slices.DeleteFunc(slices.Clone(o.journal), func(e event.Event) bool { return e.Instance != "" })
			for name, journal := range map[string][]event.Event{"another controller's journal": hostEvents, "no journal": nil} {
				if r := o.report(t, journal, 0); statesOf(r) != statesOf(owner) || r.Counts != owner.Counts {
					t.Errorf("with %s: %s, %+v; the owner has %+v", name, statesOf(r), r.Counts, owner.Counts)
				}
			}
		})
	}
}

func TestReturnedInstanceWasDownUntilItsRestart(t *testing.T) {
	o := newOutage()
	o.act(100, "kept", "reboot", "active") // its user's, while the host was off
	o.returnHost()
	o.restart()
	o.deleteRecord()
	r := o.report(t, o.journal, 0)
	if kept := r.Instances[0]; kept.ID != "kept" || kept.Downtime != Seconds(310*time.Second) || kept.On != "compute-1" {
		t.Errorf("%+v", kept)
	}
	if idle := r.Instances[2]; idle.ID != "idle" || !idle.Stopped {
		t.Errorf("%+v", idle)
	}
	if got := r.summary(); !strings.Contains(got, "Returned with their host: 2.") || r.Completed.IsZero() {
		t.Errorf("%s, completed %v", got, r.Completed)
	}
}

func TestOwnersJournalAddsTheInstancesThatHaveLeftSince(t *testing.T) {
	o := newOutage()
	o.log(3, event.Event{Name: event.Skipped, Instance: "removed", Project: "p1", ProjectName: "shop"})
	o.returnHost()
	o.restart()
	o.deleteRecord()
	o.act(900, "kept", "live-migration", "active")
	delete(o.onHost, "kept")
	var got []string
	for _, i := range o.report(t, o.journal, 0).Instances {
		got = append(got, fmt.Sprint(i.ID, " ", i.State, " ", i.Downtime, " ", i.projectLabel()))
	}
	for _, want := range []string{"kept returned 5m10s unknown", "removed deleted 0s shop"} {
		if !slices.Contains(got, want) {
			t.Errorf("instances: got %q, want %q among them", got, want)
		}
	}
	hostEvents := slices.DeleteFunc(slices.Clone(o.journal), func(e event.Event) bool { return e.Instance != "" })
	hostEvents[1].Owner = "ctl2"
	if gaps := o.report(t, hostEvents, 0).Gaps; !slices.Contains(gaps, fmt.Sprintf(gapDeparted, "ctl2")) {
		t.Errorf("another controller's gaps: got %q, want those instances", gaps)
	}
}

func TestGuestThatABootLeftOffBeforeTheFencingWasDown(t *testing.T) {
	for _, c := range []struct {
		stop                   string
		at                     int // in seconds since the fencing
		restarted, wantStopped bool
	}{
		{"stop by Nova", -60, true, false},
		{"stop by Nova", -60, false, true},
		{"stop by Nova", -3600, true, true}, // it shut itself down, and its user has started it
		{"stop", -60, true, true},
	} {
		o := newOutage()
		o.act(c.at, "kept", c.stop, "stopped")
		o.returnHost()
		if o.off = nil; c.restarted {
			o.act(310, "kept", "start", "active")
		}
		o.deleteRecord()
		r := o.report(t, o.journal, 0)
		kept := r.Instances[slices.IndexFunc(r.Instances, func(i Instance) bool { return i.ID == "kept" })]
		if kept.State != Returned || kept.Stopped != c.wantStopped {
			t.Errorf("%+v: %+v", c, kept)
		}
	}
}

func TestEarlierFencingEndsAtTheNextOne(t *testing.T) {
	o := newOutage()
	o.record = new(o.record.NextGeneration("", record.Stamp{At: after(600), By: "ctl1"}))
	o.records = append(o.records, evacuated(2, "kept", "compute-1", 605))
	o.act(605, "kept", "evacuate", "active")
	delete(o.onHost, "kept")
	r := o.report(t, o.journal, 1)
	if statesOf(r) != "idle=left kept=left moved=back" || !strings.Contains(r.summary(),
		"after 10m0s, when this report ends: 2.") {
		t.Errorf("%s: %s", statesOf(r), r.summary())
	}
}

func TestFencingWithoutEvacuationsIsFoundInTheClusterHistory(t *testing.T) {
	o := newOutage()
	o.returnHost()
	o.records = nil
	facts, err := Gather(t.Context(), o, o.service, Fencing{History: []time.Time{t0, after(-5000)}}, time.Now)
	if r := Build(facts); err != nil || r.FencedUnknown || statesOf(r) != "idle=returned kept=returned" {
		t.Errorf("%v, %+v", err, r)
	}
}
