package supervisor_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// sentTo counts the requests that Nova has assigned to a host, whether or not the host has taken them.
func (w *world) sentTo(host string) (n int) {
	for _, h := range w.cloud.State().Hosts {
		if h.Name == host {
			n = h.Queued + h.Rebuilding
		}
	}
	return n
}

func TestDestinationIsLostDuringAnEvacuation(t *testing.T) {
	for name, node := range map[string]cluster.Node{"it is to be fenced": {Remote: true, Unclean: true}, "fencing is off": {Remote: true}} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 40, func(w *world, h *fakePower) {
				w.start("ctl1")
				w.must(h.fenceHost("compute-1"))
				w.awaitRecord("begun", func(r record.Record) bool { return r.Done > 0 })
				// The host runs on, so that its requests end, and free their slots.
				w.members.set(func(v *cluster.View) { v.Nodes["compute-2"] = node })
				time.Sleep(3 * time.Second) // no alert tells of it
				before := w.accepted()
				w.awaitRecord("paused", func(r record.Record) bool { return r.Status.Reason == record.ReasonDestinationLost })
				time.Sleep(time.Minute)
				if sent := w.accepted() - before; sent != 0 {
					w.Errorf("%d requests while Nova had the lost host up", sent)
				}
				w.awaitAllArrived(40) // a host that keeps sending heartbeats does not hold the evacuation up for ever
			})
		})
	}
}

func TestDestinationDiesWithQueuedRequests(t *testing.T) {
	const slow, quick = 210 * time.Second, 16 * time.Second
	for name, c := range map[string]struct {
		staysOff, keepOff bool
		fencing           cluster.Fencing
		failover          bool
		quick             bool
	}{
		"a fence device has cut its power":       {staysOff: true, quick: true},
		"and the owner is stopped":               {staysOff: true, failover: true, quick: true},
		"the cluster may power it on":            {},
		"an operator powers hosts on":            {staysOff: true, keepOff: true},
		"an operator has confirmed it to be off": {staysOff: true, fencing: cluster.Fencing{Confirmed: true}},
		"the hook has recorded it after a wait":  {staysOff: true, fencing: cluster.Fencing{MayRun: true}, quick: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulateWithPower(t, 12, func(w *world, h *fakePower) {
				w.keepOff = c.keepOff
				w.coverage = func(context.Context) (cluster.Coverage, error) {
					cover := func(plug string) cluster.Cover { return cluster.Cover{Plug: plug, Hooked: true, StaysOff: c.staysOff} }
					return cluster.Coverage{Nodes: map[string]cluster.Cover{"compute-1": cover("compute-1"), "compute-2": cover("compute-2")}}, nil
				}
				w.start("ctl1")
				w.start("ctl2")
				w.must(h.fenceHost("compute-1"))
				owner := w.awaitOwner()
				w.firstRequest()
				w.must(w.cloud.ChangeHost("compute-2", novasim.HostChange{Power: "off"}))
				w.awaitRecord("queued", func(record.Record) bool { return w.sentTo("compute-2") > 0 })
				time.Sleep(10 * time.Second)

				w.must(h.fenceHost("compute-2"))
				c.fencing.Target, c.fencing.Completed = "compute-2", time.Now()
				w.history.set(c.fencing)
				for _, p := range w.running {
					p.OnFencingEnded()
				}
				if c.failover {
					w.running[owner].stop()
				}
				retried := func() bool {
					requests := map[string]int{}
					for _, m := range w.cloud.Migrations("compute-1") {
						requests[m.Instance]++
					}
					return slices.ContainsFunc(w.cloud.Migrations("compute-1"), func(m novasim.Migration) bool {
						return requests[m.Instance] > 1 && m.Status == nova.StatusAccepted && m.Created.Before(c.fencing.Completed)
					})
				}
				for !retried() && time.Since(c.fencing.Completed) < 20*time.Minute {
					time.Sleep(50 * time.Millisecond)
				}
				if took := time.Since(c.fencing.Completed); c.quick && took > quick || !c.quick && took < slow-quick {
					w.Errorf("a queued request was repeated %v after the record", took)
				}
				if c.keepOff {
					return
				}
				w.awaitReturn() // both hosts, without an operator
				if report := w.cloud.Report(); report.Running != 12 {
					w.Errorf("%+v", report)
				}
			}, func(c *novasim.Config) { c.ScheduleTime, c.ClaimDelay = time.Second, time.Second })
		})
	}
}

func TestProgressWritesLeaveTimeToTheScheduler(t *testing.T) {
	const hosts = 12
	simulateWithPower(t, 0, func(w *world, h *fakePower) {
		w.start("ctl1")
		w.start("ctl2")
		for n := range hosts {
			host := fmt.Sprint("dead-", n)
			w.must(h.fenceHost(host))
			w.must(w.cloud.SetService(host, nova.Down("")))
			time.Sleep(300 * time.Millisecond)
		}
		time.Sleep(10 * time.Second) // all are claimed
		before := w.records.Writes()
		time.Sleep(time.Minute)
		// Each host has progress all the time, which without turns would be 144 writes.
		if writes := w.records.Writes() - before; writes > 25 || writes < hosts {
			w.Errorf("%d writes in a minute", writes)
		}
		for _, r := range w.allRecords() {
			if r.Done == 0 {
				w.Errorf("no progress was written: %s", r.Encode())
			}
		}
	}, func(c *novasim.Config) {
		for n := range hosts {
			c.Hosts = append(c.Hosts, fmt.Sprint("dead-", n))
			c.Instances = append(c.Instances, novasim.Batch{Host: fmt.Sprint("dead-", n), Count: 60})
		}
	})
}

// eventCounter counts the requests for the events of evacuations, by instance.
type eventCounter struct {
	novasim.Direct
	requests map[string]int
}

func (c eventCounter) RebuildEvents(ctx context.Context, id string, created time.Time) (nova.RebuildEvents, error) {
	c.requests[id]++
	return c.Direct.RebuildEvents(ctx, id, created)
}

// Only its events show whether a failed attempt was a collision of two requests.
func TestRetryReadsEachFailedAttemptOnce(t *testing.T) {
	simulate(t, 3, func(w *world) {
		for _, dest := range w.cloud.State().Hosts {
			w.must(w.cloud.ChangeHost(dest.Name, novasim.HostChange{Fail: new("No space left on device"), FailCount: 100}))
		}
		w.start("ctl1")
		w.fence()
		w.awaitRecord("failed", func(r record.Record) bool { return w.accepted() >= 6 })
		w.must(w.operator().Hold(w.Context(), "compute-1", "an operator"))
		time.Sleep(time.Minute) // the last rebuilds fail
		commands, counter := w.operator(), eventCounter{novasim.Direct{Cloud: w.cloud}, map[string]int{}}
		commands.Nova = counter
		_, err := commands.Overdue(w.Context(), "compute-1", nil)
		want := map[string]int{}
		for _, m := range w.cloud.Migrations("compute-1") {
			want[m.Instance]++
		}
		if err == nil || !strings.Contains(err.Error(), "no rebuild is overdue") || !maps.Equal(counter.requests, want) {
			w.Errorf("%v; requests: %v", err, counter.requests)
		}
	})
}

func TestOverdueRebuilds(t *testing.T) {
	simulate(t, 9, func(w *world) {
		w.start("ctl1")
		w.must(w.cloud.ChangeControllers(novasim.ControllerChange{Conductor: "freeze"}))
		w.fence()
		began := time.Now()
		if _, err := w.operator().Overdue(w.Context(), "compute-1", nil); err == nil {
			w.Error("a rebuild is overdue at once")
		}
		r := w.awaitRecord("overdue", func(r record.Record) bool { return r.Status.Reason == record.ReasonRebuildOverdue })
		if took := time.Since(began); took < timing.VIFPluggingTimeout || took > 6*time.Minute ||
			r.Status.Urgency != record.ActionRequired {
			w.Errorf("after %v: %s", took, r.Encode())
		}
		time.Sleep(10 * time.Minute)
		if n := w.accepted(); n != 8 {
			w.Errorf("%d requests with 4 slots", n)
		}
		overdue, err := w.operator().Overdue(w.Context(), "compute-1", nil)
		w.must(err)
		if err := w.operator().Retry(w.Context(), "compute-1", []string{overdue[0].ID, "another"}); err == nil || w.record().AbandonedUpTo != 0 {
			w.Errorf("an instance that is not overdue: %v", err)
		}
		w.must(w.operator().Retry(w.Context(), "compute-1", []string{overdue[0].ID}))
		time.Sleep(30 * time.Second)
		if n := w.accepted(); n != 9 {
			w.Errorf("%d requests after one rebuild has been given up", n)
		}
		w.must(w.operator().Retry(w.Context(), "compute-1", []string{overdue[1].ID}))
		time.Sleep(90 * time.Second) // while instances wait for a slot, full polls are rare
		if a, b := w.instance(overdue[0].ID).Accepted, w.instance(overdue[1].ID).Accepted; a+b != 4 || w.accepted() != 10 {
			w.Errorf("%d and %d requests for those that were given up, %d in all", a, b, w.accepted())
		}
	})
}
