package supervisor_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// declareStorage has all hosts share their disks, and declares that.
func (w *world) declareStorage() {
	for _, host := range computes {
		w.must(w.cloud.ChangeHost(host, novasim.HostChange{Storage: "ceph"}))
	}
	w.cloud.SetAggregate(nova.Aggregate{Name: "ceph", Hosts: computes, Metadata: map[string]string{rules.SharedDisks: "true"}})
}

func (w *world) needsOperator() bool {
	return status.OfRecord(w.record(), nil).NeedsOperator(time.Now())
}

func (w *world) requireWaysOut() {
	w.Helper()
	for _, way := range []string{rules.DeclareShared, "nova-evac resume --give-up-disks compute-1"} {
		if says := w.record().Status.String(); !strings.Contains(says, way) {
			w.Errorf("the status lacks %q: %s", way, says)
		}
	}
}

func TestAHostIsUnprotectedUntilSomebodyChoosesForItsLocalDisks(t *testing.T) {
	for name, end := range map[string]func(s *site, id string){
		"the storage is declared": func(s *site, _ string) { s.declareStorage() },
		"the instance is stopped": func(s *site, id string) { s.must(s.cloud.Stop(id, "req-user")) },
		"the instance is deleted": func(s *site, id string) { s.must(s.cloud.Delete(id)) },
	} {
		t.Run(name, func(t *testing.T) {
			newSite(t, func(s *site) {
				s.supervise()
				s.expectHeadline(allProtected)
				id := s.addInstance(novasim.Batch{FromImage: true})
				time.Sleep(3 * time.Minute)
				s.expectListed("compute-1 unprotected local_disks_not_chosen")
				s.expectHeadline("WARNING for compute-1. No instances are down.")
				end(s, id)
				time.Sleep(3 * time.Minute)
				s.expectHeadline(allProtected)
			})
		})
	}
}

func TestByDefaultALocalDiskSurvivesItsHostsFailure(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		id := w.addInstance(novasim.Batch{FromImage: true})
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		for range 10 * 60 {
			time.Sleep(time.Second)
			if records, _ := w.records.Query(w.Context()); len(records) > 0 && records[0].Status.Pages() {
				w.Fatalf("a host that boots calls an operator: %s", records[0].Status)
			}
		}
		if i := w.instance(id); i.Blank || !slices.Equal(i.GuestsOn, []string{"compute-1"}) {
			w.Errorf("got guests on %v and blank=%t, want one on compute-1 with its disk", i.GuestsOn, i.Blank)
		}
	})
}

func TestADeadHostWithLocalDisksCallsAnOperatorWithinFiveMinutes(t *testing.T) {
	for name, wayOut := range map[string]func(w *world){
		"a declaration": (*world).declareStorage,
		"giving up":     func(w *world) { w.giveUpDisks() },
	} {
		t.Run(name, func(t *testing.T) {
			simulateNoBoot(t, 1, func(w *world, h *fakePower) {
				id := w.addInstance(novasim.Batch{FromImage: true})
				w.start("ctl1")
				w.start("ctl2")
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("powered on", func(r record.Record) bool { return r.Power == record.PowerOn })
				time.Sleep(5*time.Minute - time.Second)
				for range 30 * 60 { // also through the second power-on
					if !w.needsOperator() {
						w.Fatalf("no alert: %s", w.record().Encode())
					}
					time.Sleep(time.Second)
				}
				w.requireWaysOut()
				wayOut(w)
				w.must(h.Off(context.Background(), "compute-1"))
				w.requireGoneWithin(id, 3*time.Minute)
			})
		})
	}
}

func TestAChosenWaitLeavesAHostItsTimeToBoot(t *testing.T) {
	simulateNoBoot(t, 1, func(w *world, h *fakePower) {
		w.addWaitingInstance()
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(14 * time.Minute)
		if w.needsOperator() {
			w.Errorf("an alert after 14 minutes: %s", w.record().Status)
		}
		time.Sleep(8 * time.Minute)
		if !w.needsOperator() {
			w.Errorf("no alert after 22 minutes: %s", w.record().Status)
		}
		w.requireWaysOut()
	})
}

func TestAHostThatCannotBePoweredOnNamesTheWaysOut(t *testing.T) {
	simulateWithPower(t, 1, func(w *world, h *fakePower) {
		w.addInstance(novasim.Batch{FromImage: true})
		h.set(func() { h.switchErr = errors.New("the BMC does not answer") })
		w.start("ctl1")
		w.must(h.fenceHost("compute-1"))
		time.Sleep(3 * time.Minute)
		if r := w.record(); r.Status.Reason != record.ReasonPowerOn || !r.Status.Pages() {
			w.Errorf("got %s, want an alert for the power-on", r.Encode())
		}
		w.requireWaysOut()
	})
}
