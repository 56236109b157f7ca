package gate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// unheardOf returns the gate of a host whose fencing has a record, and has not reached Nova.
func unheardOf(t *testing.T) *ticket {
	g := waiting()
	g.Nova, g.Stamp = fakeNova{services: []nova.Service{{Host: "compute-1"}}}, stampInFakeBoot(t)
	return g
}

// unreadable is a CIB whose queries fail.
type unreadable struct{ store.Records }

func (unreadable) Query(context.Context) ([]record.Stored, error) { return nil, store.ErrUnavailable }

func (g *ticket) expectClosed(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, ErrUnknown) || slices.Contains(g.attested, false) {
		t.Fatalf("Wait() = %v, attested: %v", err, g.attested)
	}
	if last := g.said[len(g.said)-1]; !strings.Contains(last, "the last record that the gate has read keeps it closed") {
		t.Errorf("said: %s", last)
	}
}

func TestGateStaysClosedUntilItReadsItsRelease(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *ticket){
		"an unfinished record": func(*testing.T, *ticket) {},
		"without a stamp":      func(_ *testing.T, g *ticket) { g.Stamp = nil },
		"a record that is not released": func(t *testing.T, g *ticket) {
			_, _, err := store.Modify(t.Context(), g.records, "compute-1", func(r record.Stored, _ bool) (record.Record, bool) {
				return r.Finished(time.Now()), true
			})
			must(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := unheardOf(t)
				change(t, g)
				before := g.records.Copy()
				g.expectClosed(t, g.passes(t, g.disconnect))
				g.away = nil
				g.records.Restore(before)
				must(t, g.passes(t, g.evacuated))
			})
		})
	}
}

func TestGateRecallsItsRecordAfterARestart(t *testing.T) {
	for name, c := range map[string]struct {
		between func(*testing.T, *ticket)
		opens   bool
	}{
		"the cluster is gone":   {func(*testing.T, *ticket) {}, false},
		"the records fail":      {func(_ *testing.T, g *ticket) { g.Members, g.Records = joined, unreadable{} }, false},
		"they also lack quorum": {func(_ *testing.T, g *ticket) { g.Members, g.Records = view{}, unreadable{} }, false},
		"they are stale":        {func(_ *testing.T, g *ticket) { g.Members = view{} }, false},
		"a package has stamped": {func(t *testing.T, g *ticket) { g.Nova = nil; must(t, g.Stamp.write()) }, false},
		"the host has rebooted": {func(t *testing.T, g *ticket) { reboot(t, g.Stamp, "second", "7") }, true},
		"an operator overrides": {func(_ *testing.T, g *ticket) { g.OpenIfUnknown = time.Second }, true},
		"the records open it":   {func(_ *testing.T, g *ticket) { g.Members = joined }, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := unheardOf(t)
				if err := g.passes(t); !errors.Is(err, ErrHeld) {
					t.Fatalf("Wait() = %v", err)
				}
				g.disconnect()
				c.between(t, g)
				if !c.opens {
					g.expectClosed(t, g.passes(t))
					return
				}
				must(t, g.passes(t))
				g.Members, g.OpenIfUnknown = g, 0 // nova-compute may now restart without the cluster
				must(t, g.passes(t))
			})
		})
	}
}

func TestNovaDoesNotOutweighARecordWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := unheardOf(t)
		g.Members, g.Stamp = view{}, nil
		g.expectClosed(t, g.passes(t))
	})
}

func TestGateThatHasReadItsReleaseNeedsOnlyItsMount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := unheardOf(t)
		g.Mounts = newMountWait(t, instances, rootOnly)
		must(t, g.passes(t, g.evacuated, g.disconnect, func() { writeFile(t, g.Mounts.table, withNFS) }))
	})
}
