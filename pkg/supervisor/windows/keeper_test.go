package windows

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

const host = "compute-1"

var (
	now    = time.Date(2027, 1, 8, 13, 40, 0, 0, time.UTC)
	first  = record.Disarmed{Host: host, At: now, Reason: "new board", Parks: true}
	second = record.Disarmed{Host: host, At: now.Add(-time.Minute), Reason: "new fan", Parks: true} // by a slow clock

	none       = record.MaintenanceNote{}
	inFirst    = none.Begun(first)
	afterFirst = inFirst.Ended()
	inSecond   = afterFirst.Begun(second)
)

func evacuated(note record.MaintenanceNote) record.Record {
	r := record.NewlyFenced(host, "", record.Stamp{At: now}).Finished(now)
	r.ID, r.Maintenance = "first", note
	return r
}

func serviceOf(r record.Record) nova.Service {
	return nova.Service{ID: "1", Host: host, ForcedDown: true, DisabledReason: r.NovaMarker().DisabledReason()}
}

// newKeeper returns a Keeper on a CIB with r, and with the window unless that is zero.
func newKeeper(t *testing.T, r record.Record, window record.Disarmed) (*Keeper, *store.Memory) {
	cib, log := &store.Memory{}, logrus.New()
	log.SetOutput(io.Discard)
	_, err := cib.Create(t.Context(), r)
	if window.Host != "" {
		err = errors.Join(err, cib.Disarm(t.Context(), window))
	}
	if err != nil {
		t.Fatal(err)
	}
	return NewKeeper(Options{
		Records: cib, Disarmings: cib, EnsureQuorum: func(context.Context) error { return nil }, Log: logrus.NewEntry(log),
		Directory: func(all []nova.Service) hostname.Directory { return hostname.NewDirectory(all, "", history.Clock{}) },
	}), cib
}

func reasonOfWindow(t *testing.T, cib *store.Memory) string {
	if windows, _ := cib.Disarmed(t.Context()); len(windows) > 0 {
		return windows[0].Reason
	}
	return ""
}

func TestKeeperGivesNoHostTheMaintenanceOfOneThatWasRecordedWithIt(t *testing.T) {
	other := evacuated(inFirst)
	other.Host = "compute-2"
	otherService := serviceOf(other)
	otherService.ID, otherService.Host = "2", other.Host
	k, cib := newKeeper(t, evacuated(none), record.Disarmed{})
	k.OnRecords([]record.Stored{{Record: other}})
	k.OnServices([]nova.Service{serviceOf(evacuated(none)), otherService})
	if err := k.Reconcile(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := reasonOfWindow(t, cib); got != "" {
		t.Errorf("%s has got the maintenance %q", host, got)
	}
}

func TestKeeperTellsALostMaintenanceFromAnEndedOne(t *testing.T) {
	var noWindow record.Disarmed
	for _, c := range []struct {
		name               string
		stored, seen       record.MaintenanceNote
		window, wantWindow record.Disarmed
		want               record.MaintenanceNote
	}{
		{"no maintenance", none, none, noWindow, noWindow, none},
		{"begun by an older program", none, none, first, first, inFirst},
		{"ended by arm", inFirst, inFirst, noWindow, noWindow, afterFirst},
		{"ended before the marker was written", afterFirst, inFirst, noWindow, noWindow, afterFirst},
		{"being ended", afterFirst, afterFirst, first, first, afterFirst},
		{"lost", none, inFirst, noWindow, first, inFirst},
		{"lost after its end", none, afterFirst, noWindow, noWindow, afterFirst},
		{"the second one is lost", afterFirst, inSecond, noWindow, second, inSecond},
		{"back after its end", inFirst, afterFirst, first, noWindow, afterFirst},
		{"begun anew before the loss was repaired", none.Begun(second), afterFirst, second, second, inSecond},
	} {
		for witness, see := range map[string]func(*Keeper, record.Record){
			"memory": func(k *Keeper, r record.Record) { k.OnRecords([]record.Stored{{Record: r}}) },
			"marker": func(k *Keeper, r record.Record) { k.OnServices([]nova.Service{serviceOf(r)}) },
			"marker of an earlier record": func(k *Keeper, r record.Record) {
				r.ID = "earlier"
				k.OnServices([]nova.Service{serviceOf(r)})
			},
		} {
			t.Run(c.name+"/"+witness, func(t *testing.T) {
				k, cib := newKeeper(t, evacuated(c.stored), c.window)
				see(k, evacuated(c.seen))
				if err := k.Reconcile(t.Context()); err != nil {
					t.Fatal(err)
				}
				records, _ := cib.Query(t.Context())
				if got := reasonOfWindow(t, cib); got != c.wantWindow.Reason || records[0].Maintenance != c.want {
					t.Errorf("got the window %q and %+v, want %q and %+v", got, records[0].Maintenance,
						c.wantWindow.Reason, c.want)
				}
				if windows, _ := cib.Disarmed(t.Context()); k.IsDue(records, windows) {
					t.Error("another repair is due")
				}
			})
		}
	}
}

func TestKeeperRestoresNothingOfAnEarlierOutage(t *testing.T) {
	next := evacuated(none)
	next.ID = "next"
	k, cib := newKeeper(t, next, record.Disarmed{})
	k.OnServices([]nova.Service{serviceOf(evacuated(inFirst))})
	k.OnServices([]nova.Service{serviceOf(next)})
	if err := k.Reconcile(t.Context()); err != nil || reasonOfWindow(t, cib) != "" {
		t.Errorf("got %v and the window %q, want neither", err, reasonOfWindow(t, cib))
	}
}

func TestKeeperWritesNothingWithoutQuorum(t *testing.T) {
	k, cib := newKeeper(t, evacuated(none), record.Disarmed{})
	k.EnsureQuorum = func(context.Context) error { return errors.New("no quorum") }
	k.OnRecords([]record.Stored{{Record: evacuated(inFirst)}})
	_, err := k.RepairWindow(t.Context(), evacuated(none))
	if err == nil || k.Reconcile(t.Context()) == nil || reasonOfWindow(t, cib) != "" {
		t.Errorf("got %v and the window %q, want errors and no window", err, reasonOfWindow(t, cib))
	}
}

func TestMarkerUpdateIsDueOnlyWhereItHarmsNothing(t *testing.T) {
	r, behind := evacuated(inFirst), serviceOf(evacuated(none))
	crowded, returned := behind, behind
	for length := 255; crowded.OperatorReason() == crowded.DisabledReason; length-- {
		crowded.DisabledReason, _ = record.AppendMarker(strings.Repeat("x", length), behind.DisabledReason)
	}
	returned.ForcedDown = false
	for name, c := range map[string]struct {
		r       record.Record
		service nova.Service
		want    bool
	}{
		"behind":              {r, behind, true},
		"ended":               {evacuated(afterFirst), serviceOf(r), true},
		"postponed":           {r.Reopened(now).Held(record.HeldByGuard, record.Status{}, now), behind, true},
		"current":             {r, serviceOf(r), false},
		"ahead":               {r, serviceOf(evacuated(afterFirst)), false},
		"owned":               {r.WithOwner("ctl1", now), behind, false},
		"about to be claimed": {r.Reopened(now), behind, false},
		"no room":             {r, crowded, false},
		"not forced down":     {r, returned, false},
	} {
		if _, got := MarkerUpdate(c.r, c.service); got != c.want {
			t.Errorf("%s: due: got %v, want %v", name, got, c.want)
		}
	}
}
