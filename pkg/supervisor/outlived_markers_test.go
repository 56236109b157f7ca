package supervisor_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const repairReason = "a fan is failing"

// markerOf returns the marker of a fencing by this cluster at the given time, which is on Nova's clock.
func markerOf(at time.Time) record.NovaMarker {
	return record.NovaMarker{Gen: 1, ID: "76xfrfcl13b4", Since: at, FencedAt: at, Claim: "ctl2/c2wfp7n4/5"}
}

func noted(operators string, marker record.NovaMarker) string {
	reason, _ := record.AppendMarker(operators, marker.DisabledReason())
	return reason
}

func (w *world) changeService(change nova.ServiceChange) {
	w.Helper()
	w.must(w.cloud.SetService("compute-1", change))
}

// takeDown has an operator switch compute-1 off, and force it down.
func (w *world) takeDown() {
	w.Helper()
	w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
	w.changeService(nova.Down(""))
}

func TestAMarkerIsRemovedOnceItsHostHasRun(t *testing.T) {
	old := markerOf(time.Date(1999, 12, 28, 0, 0, 0, 0, time.UTC))
	future, untimed, foreign := markerOf(old.Since.AddDate(1, 0, 0)), old, old
	untimed.FencedAt, foreign.Claim = time.Time{}, "elsewhere/c2wfp7n4/5"
	for _, c := range []struct{ name, reason, want string }{
		{"after an operator's reason", noted(repairReason, old), repairReason},
		{"after no reason", noted("", old), ""},
		{"from a clock that is ahead", noted(repairReason, future), repairReason},
		{"without a time on Nova's clock", noted(repairReason, untimed), repairReason},
		{"on its own", old.DisabledReason(), nova.ReturnedReason},
		{"but not another cluster's", noted(repairReason, foreign), noted(repairReason, foreign)},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateWithPower(t, 3, func(w *world, _ *fakePower) {
				w.members.set(func(v *cluster.View) { delete(v.Nodes, "compute-1") }) // only the claim shows whose it is
				w.changeService(nova.Disabled(c.reason))
				w.start("ctl1")
				w.start("ctl2")
				time.Sleep(time.Second)
				w.expectService("disabled", c.want)
				w.takeDown()
				time.Sleep(time.Hour)
				if r := w.record(); r.Gen > 0 || w.accepted() > 0 {
					w.Errorf("nobody has fenced the host: %d evacuations, and the record %s", w.accepted(), r.Encode())
				}
			})
		})
	}
}

func TestNoMarkerIsRemovedWithoutQuorum(t *testing.T) {
	simulate(t, 3, func(w *world) {
		reason := noted(repairReason, markerOf(time.Now()))
		w.changeService(nova.Disabled(reason))
		w.members.set(func(v *cluster.View) { v.Quorum = false })
		w.start("ctl1")
		time.Sleep(5 * time.Minute)
		w.expectService("disabled", reason)
	})
}

func TestAdmitEnablesAHostWhoseMarkerWasRemoved(t *testing.T) {
	simulate(t, 3, func(w *world) {
		w.changeService(nova.Disabled(markerOf(time.Now()).DisabledReason()))
		w.start("ctl1")
		time.Sleep(time.Minute)
		w.must(w.operator().Admit(w.Context(), "compute-1"))
		w.expectService("enabled", "")
	})
}

// No supervisor has seen these hosts up, or their records.
func TestWhatIsRestoredFromAnOldMarker(t *testing.T) {
	touch := func(w *world) { w.changeService(nova.Down(w.service().DisabledReason)) }
	returnAndGoDown := func(w *world) {
		w.bootHost()
		w.changeService(nova.Up())
		time.Sleep(time.Minute)
		w.takeDown()
	}
	for _, c := range []struct {
		name      string
		operators bool // an operator had disabled the host
		novaAhead time.Duration
		meanwhile func(*world)
		held      bool
	}{
		{"it has been off for days", true, 0, func(*world) {}, false},
		{"and Nova's clock is ahead", true, 20 * time.Minute, func(*world) {}, false},
		{"a request has changed its service", false, 0, touch, false},
		{"that of an operator's host, too", true, 0, touch, true},
		{"it has run, and was taken down", true, 0, returnAndGoDown, true},
		{"and Nova's clock is behind", true, -20 * time.Minute, returnAndGoDown, true},
		{"it is on, and still forced down", true, 0, (*world).bootHost, true},
		{"an earlier record has not been deleted", true, 0, func(w *world) {
			returnAndGoDown(w)
			r := record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()}).WithPhase(record.Returning)
			_, err := w.records.Create(w.Context(), r)
			w.must(err)
		}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 3, func(w *world) {
				marker := markerOf(w.cloud.Now())
				marker.Since = time.Now()
				reason := marker.DisabledReason()
				if c.operators {
					reason = noted(repairReason, marker)
				}
				w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}))
				w.changeService(nova.Down(reason))
				time.Sleep(5 * time.Minute)
				c.meanwhile(w)
				time.Sleep(72 * time.Hour)
				w.start("ctl1")
				if !c.held {
					w.awaitEvacuated(3)
					return
				}
				time.Sleep(time.Hour)
				r := w.record()
				if !r.OnHold() || !r.Unfinished() || r.Status.Urgency != record.ActionRequired || w.accepted() > 0 {
					w.Errorf("%d evacuations, and the record %s", w.accepted(), r.Encode())
				}
			}, func(cfg *novasim.Config) { cfg.Now = func() time.Time { return time.Now().Add(c.novaAhead) } })
		})
	}
}

func TestAnOperatorDecidesOnAnUnprovenFencing(t *testing.T) {
	for name, decide := range map[string]func(w *world){
		"forget": func(w *world) {
			w.must(w.operator().Forget(w.Context(), "compute-1"))
			time.Sleep(time.Hour)
			w.expectService("disabled", repairReason)
			w.requirePoweredOn(0)
			if r := w.record(); r.Gen > 0 || w.accepted() > 0 {
				w.Errorf("%d evacuations, and the record %s", w.accepted(), r.Encode())
			}
		},
		"admit": func(w *world) {
			w.powerOnManually()
			time.Sleep(10 * time.Minute)
			w.requireFencedAgain(0)
			w.must(w.operator().Admit(w.Context(), "compute-1"))
			w.expectService("disabled", repairReason)
			if !w.service().Up || w.accepted() > 0 {
				w.Errorf("%d evacuations, and the service %+v", w.accepted(), w.service())
			}
		},
		"resume": func(w *world) {
			w.must(w.operator().Resume(w.Context(), "compute-1"))
			w.awaitAllArrived(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 3, func(w *world, _ *fakePower) {
				w.refence = true
				w.changeService(nova.Disabled(noted(repairReason, markerOf(time.Now().Add(-72*time.Hour)))))
				w.takeDown()
				w.start("ctl1")
				w.awaitReason(record.ReasonOperatorHold)
				decide(w)
			})
		})
	}
}

// unmarkingNova lets a test decide what happens while a marker is being removed.
type unmarkingNova struct {
	supervisor.Nova
	unmark func(request func() error) error
}

func (n unmarkingNova) Unmark(ctx context.Context, s nova.Service) error {
	return n.unmark(func() error { return n.Nova.Unmark(ctx, s) })
}

func TestAFencingKeepsItsMarkerWhileAnOldOneIsRemoved(t *testing.T) {
	for name, lost := range map[string]bool{"the request is slow": false, "it arrives after its response was lost": true} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(w *world) {
				var requests sync.WaitGroup
				overtaken := func(request func() error) error {
					w.fence()
					w.awaitRecord("claimed in Nova", func(r record.Record) bool {
						marker, fenced := w.service().FencingMarker()
						return fenced && marker.Claim == r.Claim
					})
					return request()
				}
				unmark := overtaken
				if lost {
					unmark = func(request func() error) error {
						requests.Go(func() { w.must(overtaken(request)) })
						return &nova.Error{Op: "unmark", Kind: nova.ErrUnknownOutcome}
					}
				}
				w.options = func(o *fakes) { o.Nova = unmarkingNova{o.Nova, unmark} }
				w.start("ctl1")
				w.changeService(nova.Disabled(noted(repairReason, record.NovaMarker{Gen: 1, Node: "ctl3"})))
				r := w.awaitEvacuated(3)
				requests.Wait()
				time.Sleep(5 * time.Minute)
				marker, fenced := w.service().FencingMarker()
				if !fenced || !marker.SameFencing(r.NovaMarker()) || marker.Claim != r.Claim ||
					w.service().OperatorReason() != repairReason {
					w.Errorf("the record is %s, and the service %+v", r.Encode(), w.service())
				}
			})
		})
	}
}
