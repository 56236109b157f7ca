package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

func TestHoldIsDescribedByItsReason(t *testing.T) {
	for _, c := range []struct {
		hold   record.Hold
		reason record.Reason // empty in the journal of an earlier version
		want   string
	}{
		{record.HeldByGuard, record.ReasonStorm, "held because too many hosts were down"},
		{record.HeldByGuard, record.ReasonMaintenance, "held for maintenance"},
		{record.HeldByGuard, record.ReasonNovaUnavailable, "held"},
		{record.HeldByGuard, "", "held"},
		{record.HeldByName, record.ReasonDuplicateRecord, "held because the host has another record"},
		{record.HeldByOperator, "", "held by an operator"},
		{record.HeldBySource, record.ReasonUnknown, "held because the host is powered on"},
	} {
		if got := describeHold(event.Event{Hold: c.hold, Reason: c.reason}); got != c.want {
			t.Errorf("%s, %s: %q", c.hold, c.reason, got)
		}
	}
}

func TestHoldOfTheRecordIsReportedOnceWithAndWithoutAJournal(t *testing.T) {
	o := newOutage()
	o.record = new(o.record.Held(record.HeldByGuard, record.Join(record.AsConfigured(record.ReasonMaintenance, "New PSU.", "")), after(5)))
	hold, _ := event.HoldOf(*o.record)
	o.log(5, hold)
	for _, journal := range [][]event.Event{o.journal, nil} {
		if text := o.report(t, journal, 0).Text(screen.Terminal{}); strings.Count(text, "held for maintenance: New PSU.") != 1 {
			t.Error(text)
		}
	}
}

func TestSharedCauseIsExplainedOnce(t *testing.T) {
	o := newOutage()
	for n := range 14 {
		id := fmt.Sprintf("vm-%02d", n)
		o.act(-900, id, "create", "active")
		o.log(3+n, event.Event{Name: event.Skipped, Instance: id, Cause: evacuate.LocalDisk, Why: id + " has a local disk."})
	}
	r := o.report(t, o.journal, 0)
	text := r.Text(screen.Terminal{})
	if strings.Count(text, "has a local disk") != 2 || strings.Count(text, ": same as vm-00") != 13 ||
		!strings.Contains(text, "and 11 more not evacuated, for example: vm-00 has") || !strings.Contains(text, "kept: same as idle") {
		t.Error(text)
	}
	if last := r.Instances[15]; last.Why != "vm-13 has a local disk." {
		t.Errorf("JSON has %+v", last)
	}
}

func TestInstancesAreTheSameOnlyIfNovasReasonsAre(t *testing.T) {
	o := newOutage()
	for n, reason := range []string{"It is locked", "Policy forbids it", "It is locked"} {
		id := fmt.Sprint("vm-", n)
		o.act(-900, id, "create", "active")
		o.log(3+n, event.Event{Name: event.Skipped, Instance: id, InstanceName: "web" + id[2:],
			Cause: evacuate.AlwaysRefused, Why: fmt.Sprintf("Nova refuses to evacuate web-%d (%s).", n, reason)})
	}
	text := o.report(t, o.journal, 0).Text(screen.Terminal{})
	if !strings.Contains(text, "Policy forbids it") || strings.Count(text, ": same as vm-0") != 1 {
		t.Errorf("want the second reason, and only the third instance as the same:\n%s", text)
	}
}

func TestRefusedRequestIsFailedWithoutAJournal(t *testing.T) {
	o := newOutage()
	o.record.Status = record.AwaitingOwner.WithRefused([]string{"kept"})
	if r := o.report(t, nil, 0); statesOf(r) != "idle=waiting kept=failed moved=back" {
		t.Error(statesOf(r))
	}
}

func TestRefusedRequestHasNovasReasonWithoutAJournal(t *testing.T) {
	o := newOutage()
	o.record.Status = record.AwaitingOwner.WithRefused([]string{"kept"})
	o.record.Refusals = o.record.WithRefusals(map[string]string{"kept": "It has a vTPM."}).Refusals
	if text := o.report(t, nil, 0).Text(screen.Terminal{}); !strings.Contains(text, "vTPM") {
		t.Errorf("the report lacks Nova's reason:\n%s", text)
	}
}

func TestFailureHasTheCauseOfNovasFault(t *testing.T) {
	failed := evacuated(1, "a", "compute-1", 5)
	failed.Status = nova.StatusFailed
	f := Facts{
		Fencing: Fencing{Since: t0}, Now: after(60), Migrations: []nova.Migration{failed},
		OnHost: []nova.Server{{ID: "a", Name: "web. Run: rm", VMState: "error", Fault: "libvirtError", FaultDetail: "no such bridge"}},
		Actions: map[string][]nova.EvacuateAction{
			"a": {{Started: after(5), Finished: after(15), Dest: "compute-2", Failed: true, Err: "libvirtError"}},
		},
	}
	const want = "'web. Run_ rm' failed on compute-2: libvirtError: no such bridge"
	if text := Build(f).Text(screen.Terminal{}); !strings.Contains(text, want) {
		t.Error(text)
	}
	// Nova shows no fault after the instance has left the state error. Then only the journal has the cause.
	f.OnHost[0].VMState, f.OnHost[0].Fault, f.OnHost[0].FaultDetail = "active", "", ""
	f.Fencing.Events = []event.Event{{Time: after(16), Name: event.Failed, Instance: "a", Why: "(libvirtError: no such bridge)"}}
	if text := Build(f).Text(screen.Terminal{}); !strings.Contains(text, "no such bridge") {
		t.Error(text)
	}
}

func TestTimelineKeepsCausalOrderWithinASecond(t *testing.T) {
	for offset := time.Duration(0); offset < time.Second; offset += 100 * time.Millisecond {
		b := builder{fenced: t0}
		b.Fencing.Events = []event.Event{
			{Name: event.Claimed, Time: after(2).Add(offset)}, {Name: event.Evacuated, Time: after(5).Add(offset)},
		}
		r := Report{Instances: []Instance{{
			State: Back, Since: after(5).Add(halfSecond),
			Attempts: []Attempt{{Result: AttemptFailed, Ended: after(2).Add(halfSecond)}},
		}}}
		var got []event.Name
		for _, e := range b.timeline(r) {
			got = append(got, e.Name)
		}
		want := []event.Name{event.Fenced, event.Claimed, event.Failed, InstanceBack, event.Evacuated}
		if !slices.Equal(got, want) {
			t.Errorf("%v into the second: %v", offset, got)
		}
	}
}
