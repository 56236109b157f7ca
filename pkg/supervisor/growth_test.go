package supervisor_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// queryTime is what each query of a meteredNova takes.
const queryTime = 50 * time.Millisecond

// meteredNova counts and delays the queries about single hosts and instances. It only delays the list of services.
type meteredNova struct {
	supervisor.Nova
	queries *atomic.Int64
}

func (w *world) meterQueries() *atomic.Int64 {
	queries := new(atomic.Int64)
	w.options = func(o *fakes) { o.Nova = meteredNova{o.Nova, queries} }
	return queries
}

func (n meteredNova) query() {
	n.queries.Add(1)
	time.Sleep(queryTime)
}

func (n meteredNova) Services(ctx context.Context) ([]nova.Service, error) {
	time.Sleep(queryTime)
	return n.Nova.Services(ctx)
}

func (n meteredNova) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	n.query()
	return n.Nova.Servers(ctx, host)
}

func (n meteredNova) Server(ctx context.Context, id string) (nova.Server, error) {
	n.query()
	return n.Nova.Server(ctx, id)
}

func (n meteredNova) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	n.query()
	return n.Nova.Evacuations(ctx, host, since)
}

func (n meteredNova) PendingActions(ctx context.Context, id, host string) ([]nova.PendingAction, error) {
	n.query()
	return n.Nova.PendingActions(ctx, id, host)
}

// holdManyHosts has so many hosts die together that the guard holds them all.
func (w *world) holdManyHosts(hosts int) (dead []string) {
	w.guard = settings.Guard{Share: 50}
	dead = w.startWithHosts(hosts)
	w.killHosts(dead)
	time.Sleep(2 * time.Minute)
	return dead
}

func TestTheReturnAfterAMassFailureGrowsOnlyWithItsHosts(t *testing.T) {
	perHost := func(hosts int) (queries int64) {
		simulate(t, 0, func(w *world) {
			meter := w.meterQueries()
			dead := w.holdManyHosts(hosts)
			meter.Store(0)
			for _, host := range dead {
				w.must(w.cloud.ChangeHost(host, novasim.HostChange{Power: "on"}))
			}
			began := time.Now()
			for w.cloud.Report().Running < 2*hosts {
				if time.Sleep(time.Second); time.Since(began) > time.Hour {
					w.Fatalf("the guests stay off: %+v", w.cloud.Report())
				}
			}
			queries = meter.Load() / int64(hosts)
			w.Logf("%d hosts: %d queries for each, in %v", hosts, queries, time.Since(began))
		})
		return queries
	}
	if few, many := perHost(5), perHost(25); many > few*3/2 {
		t.Errorf("each of 5 hosts takes %d queries, and each of 25 takes %d", few, many)
	}
}

func TestTheReturnOfEvacuatedHostsGrowsOnlyWithTheirNumber(t *testing.T) {
	perHost := func(hosts int) (queries int64) {
		simulate(t, 0, func(w *world) {
			meter := w.meterQueries()
			dead := w.startWithHosts(hosts)
			w.killHosts(dead)
			time.Sleep(5 * time.Minute)
			if r := w.cloud.Report(); r.Evacuated != 2*hosts {
				w.Fatalf("not all are evacuated: %+v", r)
			}
			meter.Store(0)
			for _, host := range dead {
				w.must(w.cloud.ChangeHost(host, novasim.HostChange{Power: "on"}))
			}
			for began := time.Now(); ; time.Sleep(time.Second) {
				left, err := w.records.Query(w.Context())
				if w.must(err); len(left) == 0 {
					break
				}
				if time.Since(began) > time.Hour {
					w.Fatalf("these hosts have not returned: %+v", left)
				}
			}
			queries = meter.Load() / int64(hosts)
		})
		return queries
	}
	if few, many := perHost(5), perHost(25); many > few*3/2 {
		t.Errorf("each of 5 hosts takes %d queries, and each of 25 takes %d", few, many)
	}
}

// listCounter counts the lists of services.
type listCounter struct {
	supervisor.Nova
	lists *atomic.Int64
}

func (n listCounter) Services(ctx context.Context) ([]nova.Service, error) {
	n.lists.Add(1)
	return n.Nova.Services(ctx)
}

func TestAReleasedHostThatStaysOffIsRarelyChecked(t *testing.T) {
	const instances = 40
	simulate(t, instances, func(w *world) {
		var queries, lists atomic.Int64
		w.options = func(o *fakes) { o.Nova = listCounter{meteredNova{o.Nova, &queries}, &lists} }
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		w.fence()
		w.awaitEvacuated(instances)
		w.awaitRecord("released", func(r record.Record) bool { return r.Host != "" && !r.HoldsGate() })
		time.Sleep(15 * time.Second) // the first supervisor checks the release
		queries.Store(0)
		lists.Store(0)
		time.Sleep(10 * time.Minute)
		if queries.Load() >= instances || lists.Load() > 150 {
			w.Errorf("got %d queries and %d lists in ten minutes, want fewer than %d and 150", queries.Load(),
				lists.Load(), instances)
		}

		w.must(w.cloud.ChangeHost("compute-1", novasim.HostChange{Power: "on"}))
		began := time.Now()
		w.awaitRecord("gone", func(r record.Record) bool { return r.Host == "" })
		if took := time.Since(began); took > 2*time.Minute {
			w.Errorf("the host's return took %v", took)
		}
	})
}
