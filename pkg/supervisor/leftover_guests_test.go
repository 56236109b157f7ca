package supervisor_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// leaveGuestsOnCompute2 gives each instance of compute-1 a guest that Nova does not know, on the only other usable host.
func (w *world) leaveGuestsOnCompute2() (ids []string) {
	restore := w.cloud.Backup()
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	w.must(w.cloud.SetService("compute-1", nova.Down("")))
	for _, i := range w.cloud.State().Instances {
		w.must(w.cloud.Evacuate(i.ID, "compute-2", false, "req-"+i.ID))
		ids = append(ids, i.ID)
	}
	time.Sleep(time.Minute)
	restore()
	w.must(w.cloud.ChangeHost("compute-3", novasim.HostChange{Power: "off"}))
	w.must(w.cloud.SetService("compute-3", nova.Down("in repair")))
	w.guard.Share = 100
	return ids
}

// failWithLeftovers has ctl1 own an evacuation whose instances all have leftover guests, and ctl2 stand by.
func (w *world) failWithLeftovers() (ids []string) {
	ids = w.leaveGuestsOnCompute2()
	w.start("ctl1")
	w.fence()
	w.awaitRecord("owned", func(r record.Record) bool { return r.Owner != "" })
	w.start("ctl2")
	time.Sleep(20 * time.Second)
	w.awaitRecord("asking for a hold", func(r record.Record) bool {
		return r.Failed == len(ids) && strings.Contains(r.Status.String(), "'Leftover guests'")
	})
	return ids
}

// listedBy returns what 'status compute-1 --instances' shows on a controller.
func (w *world) listedBy(node string) status.Host {
	request := control.Request{Op: control.OpStatus, Instances: true, Names: []string{"compute-1"}}
	return status.Named(w.running[node].Handle(w.Context(), request).Hosts, "compute-1")[0]
}

// expectRemoval compares what ctl2 says about the removal of guests, and how many it offers for that.
func (w *world) expectRemoval(want record.Removal, guests int) (removable []status.Instance) {
	w.Helper()
	h := w.listedBy("ctl2")
	removable = slices.DeleteFunc(h.Instances, func(i status.Instance) bool { return !i.Removable })
	if h.GuestRemoval != want || len(removable) != guests {
		w.Fatalf("removal: got %q for %d guests, want %q for %d", h.GuestRemoval, len(removable), want, guests)
	}
	return removable
}

func (w *world) holdAndAwaitRelease() {
	w.must(w.operator().Hold(w.Context(), "compute-1", "leftover guests"))
	w.awaitRecord("without an owner", func(r record.Record) bool { return r.Owner == "" })
	time.Sleep(10 * time.Second)
}

// It follows "Leftover guests" of the manual. A colleague has removed one guest before, and its rebuild is under way.
func TestLeftoverProcedureHealsAWholeHost(t *testing.T) {
	const instances = 20
	simulate(t, instances, func(w *world) {
		w.slots = instances
		early := w.failWithLeftovers()[0]
		w.expectRemoval(record.RemovalNeedsHold, 0)
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Hang: new(true)}))
		w.cloud.Undefine(early, "compute-2")
		time.Sleep(90 * time.Second)

		w.holdAndAwaitRelease()
		w.expectRemoval(record.RemovalWaits, 0)
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Hang: new(false)}))
		time.Sleep(30 * time.Second)
		for _, i := range w.expectRemoval(record.RemovalSafe, instances-1) {
			if i.ID == early || i.GuestOn != "compute-2" || i.Cause != record.CauseLeftoverGuest {
				w.Errorf("offered for removal: %+v; want a leftover guest on compute-2, and not %s", i, early)
			}
			w.cloud.Undefine(i.ID, i.GuestOn)
		}
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		if r := w.awaitRecord("evacuated", isFinished); r.Done != instances {
			w.Errorf("evacuated instances: got %d, want %d", r.Done, instances)
		}
		w.requireNoViolations()
	})
}

// The hold comes before any retry has found a guest.
func TestLeftoverProcedureNeedsNoFailedRetry(t *testing.T) {
	simulate(t, 3, func(w *world) {
		cutOff := func(is bool) {
			for _, host := range []string{"compute-2", "compute-3"} {
				w.must(w.cloud.ChangeHost(host, novasim.HostChange{CutOff: &is}))
			}
		}
		cutOff(true)
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		w.awaitRecord("in progress", func(r record.Record) bool { return r.Status.Reason == record.ReasonInProgress })
		w.holdAndAwaitRelease()
		cutOff(false)
		for _, i := range w.expectRemoval(record.RemovalSafe, 3) {
			w.cloud.Undefine(i.ID, i.GuestOn)
		}
		w.must(w.operator().Resume(w.Context(), "compute-1"))
		w.awaitRecord("evacuated", isFinished)
		w.requireNoViolations()
	}, func(c *novasim.Config) { c.RebuildTime = 10 * time.Second })
}

func TestLeftoverGuestsAreRemovableBesideAnOverdueRebuild(t *testing.T) {
	simulate(t, 3, func(w *world) {
		early := w.failWithLeftovers()[0]
		w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Hang: new(true)}))
		w.cloud.Undefine(early, "compute-2")
		time.Sleep(90 * time.Second)
		w.holdAndAwaitRelease()
		time.Sleep(6 * time.Minute)
		for _, i := range w.expectRemoval(record.RemovalSafe, 2) {
			if i.ID == early {
				w.Errorf("offered for removal although it is being rebuilt: %+v", i)
			}
		}
	})
}

// eventsNova calls before ahead of each query of events, which fails with its error.
type eventsNova struct {
	supervisor.Nova
	before func() error
}

func (n eventsNova) RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error) {
	if err := n.before(); err != nil {
		return nova.RebuildEvents{}, err
	}
	return n.Nova.RebuildEvents(ctx, id, created)
}

func TestLeftoverGuestsAreNotRemovableInDoubt(t *testing.T) {
	change := func(w *world, update func(*record.Record)) {
		_, _, err := store.Modify(w.Context(), w.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
			update(&r.Record)
			return r.Record, true
		})
		w.must(err)
	}
	hasOwner := func(r *record.Record) { r.Owner = "ctl1" }
	isUnconfirmed := func(r *record.Record) { r.Unconfirmed = true }
	hasOtherClaim := func(r *record.Record) { r.Claim = "ctl3/1/0" }
	isResumed := func(r *record.Record) { r.Hold = record.Resumed }
	for name, c := range map[string]struct {
		before, meanwhile func(*record.Record)
		want              record.Removal
	}{
		"nothing is in doubt":        {want: record.RemovalSafe},
		"the owner has yet to stop":  {before: hasOwner, want: record.RemovalWaits},
		"a request has no answer":    {before: isUnconfirmed, want: record.RemovalUnconfirmed},
		"the record has lost claims": {before: hasOtherClaim, want: record.RemovalUnconfirmed},
		"resumed meanwhile":          {meanwhile: isResumed, want: record.RemovalWaits},
		"resumed, and held again":    {meanwhile: hasOtherClaim, want: record.RemovalWaits},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(w *world) {
				var isListing atomic.Bool
				w.options = func(o *fakes) {
					if o.Owner == "ctl2" {
						o.Nova = eventsNova{o.Nova, func() error {
							if isListing.Swap(false) && c.meanwhile != nil {
								change(w, c.meanwhile)
							}
							return nil
						}}
					}
				}
				w.failWithLeftovers()
				w.holdAndAwaitRelease()
				if c.before != nil {
					w.running["ctl1"].kill() // it would take its name off the record
					change(w, c.before)
					time.Sleep(10 * time.Second)
				}
				isListing.Store(true)
				guests := 0
				if c.want == record.RemovalSafe {
					guests = 2
				}
				w.expectRemoval(c.want, guests)
			})
		})
	}
}

// The events may show another guest of the instance. The error of a query is forgotten before a slow list has ended.
func TestLeftoverGuestsAreNotRemovableWithoutTheirEvents(t *testing.T) {
	simulate(t, 2, func(w *world) {
		var fails atomic.Bool
		w.options = func(o *fakes) {
			o.Nova = eventsNova{o.Nova, func() error {
				if fails.Swap(false) {
					return errors.New("internal server error")
				}
				if w.record().IsPausedByOperator() {
					time.Sleep(20 * time.Second)
				}
				return nil
			}}
		}
		w.failWithLeftovers()
		w.holdAndAwaitRelease()
		fails.Store(true)
		w.expectRemoval(record.RemovalWaits, 0)
	})
}

func TestListOfInstancesOutlastsASlowNova(t *testing.T) {
	const instances, answer = 20, time.Second
	simulate(t, instances, func(w *world) {
		var isSlow atomic.Bool
		var queries atomic.Int32
		w.slots = instances
		w.options = func(o *fakes) {
			o.Nova = eventsNova{o.Nova, func() error {
				if isSlow.Load() {
					queries.Add(1)
					time.Sleep(answer)
				}
				return nil
			}}
		}
		w.failWithLeftovers()
		time.Sleep(2 * time.Minute)
		w.holdAndAwaitRelease()
		isSlow.Store(true)
		began := time.Now()
		w.expectRemoval(record.RemovalSafe, instances)
		if took, serial := time.Since(began), time.Duration(queries.Load())*answer; took > serial/4 {
			w.Errorf("the list took %v, want at most a quarter of its queries' %v", took, serial)
		}
	})
}

func TestListOfInstancesHasOverdueRebuildsOnEachController(t *testing.T) {
	simulate(t, 4, func(w *world) {
		for _, host := range []string{"compute-2", "compute-3"} {
			w.must(w.cloud.ChangeHost(host, novasim.HostChange{Hang: new(true)}))
		}
		w.start("ctl1")
		w.start("ctl2")
		w.fence()
		r := w.awaitRecord("overdue", func(r record.Record) bool {
			return strings.HasPrefix(r.Status.String(), "4 rebuilds")
		})
		want := "and 1 more, which 'nova-evac status compute-1 --instances' lists"
		if !strings.Contains(r.Status.String(), want) {
			w.Errorf("status: got %q, want %q in it", r.Status, want)
		}
		for _, node := range []string{"ctl1", "ctl2"} {
			shown := status.Table([]status.Host{w.listedBy(node)}, status.Viewer{Instances: true, Now: time.Now()})
			if n := strings.Count(shown, "  overdue  "); n != 4 {
				w.Errorf("overdue instances on %s: got %d, want 4:\n%s", node, n, shown)
			}
		}
	})
}

// withoutAllocations is a cloud whose placement has lost its changes too.
type withoutAllocations struct{ supervisor.Nova }

func (withoutAllocations) AllocatedHosts(context.Context, string) ([]string, error) { return nil, nil }

// Nova's database is restored, and only the instance monitors know that the guests run on compute-2.
func TestAnInstanceIsEvacuatedOnlyToTheGuestThatAMonitorReports(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*recoveringSite)
		// endsOn is where the only guest of each instance is afterwards.
		endsOn string
	}{
		"its host is usable": {func(*recoveringSite) {}, "compute-2"},
		"its host is disabled": {func(s *recoveringSite) {
			s.must(s.cloud.SetService("compute-2", nova.ServiceChange{Status: new("disabled")}))
		}, "compute-2"},
		"its host is fenced": {func(s *recoveringSite) { s.must(s.fakePower.fenceHost("compute-2")) }, "compute-3"},
	} {
		t.Run(name, func(t *testing.T) {
			newRecoveringSite(t, func(s *recoveringSite) {
				s.withMonitors()
				options := s.options
				s.options = func(o *fakes) { options(o); o.Nova = withoutAllocations{o.Nova} }
				s.keepOff = true
				ids := s.leaveGuestsOnCompute2()
				s.changeHost("compute-3", novasim.HostChange{Power: "on"})
				s.must(s.cloud.SetService("compute-3", nova.ServiceChange{Status: new("enabled"), ForcedDown: new(false)}))
				s.supervise()
				c.then(s)
				s.must(s.fakePower.fenceHost("compute-1"))
				time.Sleep(10 * time.Minute)
				for _, id := range ids {
					if i := s.instance(id); !slices.Equal(i.GuestsOn, []string{c.endsOn}) {
						s.Errorf("%s has guests on %v, want one on %s: %s", i.Name, i.GuestsOn, c.endsOn, s.record().Status)
					}
				}
			})
		})
	}
}
