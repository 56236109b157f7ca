package evacuate_test

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

func TestAnotherCellIsDown(t *testing.T) {
	for name, older := range map[string]bool{"Nova queries it last": false, "Nova queries it first": true} {
		t.Run(name, func(t *testing.T) {
			cfg := novasim.Config{Instances: []novasim.Batch{{Count: 6, Host: dead}, {Host: "d3"}}}
			simulateCloud(t, cfg, func(w *world) {
				w.cloud.SetSecondCell(novasim.Cell{Hosts: []string{"d3"}, Older: older, Down: true})
				id := w.cloud.Servers(dead)[0].ID
				if records, err := w.nova.EvacuationsOf(w.Context(), id); err != nil || len(records) > 0 {
					t.Errorf("the evacuations of an instance: %v, %v", records, err)
				}
				if resizes, err := w.nova.DecidedResizes(w.Context(), dead); err != nil || len(resizes) > 0 {
					t.Errorf("the resizes of its host: %v, %v", resizes, err)
				}
				if consumers, err := w.nova.AllocationsOn(w.Context(), dead); !older && len(consumers) != 6 {
					t.Errorf("the allocations on its host: %v, %v", consumers, err)
				}
				took := w.run(nil)
				if left := len(w.cloud.Servers(dead)); left > 0 || took > time.Minute || !w.deadService().Fenced() {
					t.Errorf("%d instances are left after %v; %+v", left, took, w.deadService())
				}
			})
		})
	}
}

// Nova's lists are empty, as those of an evacuated host are.
func TestListsWithoutTheHostsOwnCellProveNothing(t *testing.T) {
	simulate(t, 2, func(w *world) {
		w.must(w.nova.ForceDown(w.Context(), w.deadService(), w.engine.Marker.DisabledReason()))
		servers := w.cloud.Servers(dead)
		w.cloud.SetSecondCell(novasim.Cell{Hosts: []string{dead, "d1"}, Down: true})
		ctx := w.Context()
		for name, list := range map[string]func() (any, error){
			"instances":       func() (any, error) { return w.nova.Servers(ctx, dead) },
			"evacuations":     func() (any, error) { return w.nova.Evacuations(ctx, dead, time.Time{}) },
			"of one instance": func() (any, error) { return w.nova.EvacuationsOf(ctx, servers[0].ID) },
			"resizes":         func() (any, error) { return w.nova.DecidedResizes(ctx, dead) },
			"live migrations": func() (any, error) {
				return w.nova.LiveMigrations(ctx, dead, []nova.Server{servers[0].Server}, time.Now())
			},
		} {
			if got, err := list(); err == nil {
				t.Errorf("%s: %v", name, got)
			}
		}
		took := w.run(func() {
			time.Sleep(2 * time.Minute)
			w.cloud.SetSecondCell(novasim.Cell{Hosts: []string{dead, "d1"}})
		})
		if w.requireAllEvacuated(2, 1); took < 2*time.Minute || len(w.cloud.Servers("d1")) != 2 {
			t.Errorf("after %v: %+v", took, w.cloud.Report())
		}
	})
}
