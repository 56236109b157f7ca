package supervisor_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// startWithHosts makes a cloud in which so many hosts will die, and starts the supervisors.
func (w *world) startWithHosts(hosts int) (dead []string) {
	w.Helper()
	var instances []novasim.Batch
	for n := range hosts {
		dead = append(dead, fmt.Sprintf("dead-%d", n+1))
		instances = append(instances, novasim.Batch{Host: dead[n], Count: 2})
	}
	w.cloud = novasim.New(novasim.Config{Hosts: append([]string{"alive-1", "alive-2"}, dead...),
		RebuildTime: 5 * time.Second, Now: time.Now, Instances: instances})
	for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
		w.start(node)
	}
	time.Sleep(time.Minute)
	return dead
}

// killHosts has hosts die at the same time.
func (w *world) killHosts(hosts []string) {
	w.Helper()
	for _, host := range hosts {
		w.must(w.cloud.ChangeHost(host, novasim.HostChange{Power: "off"}))
		_, _, err := store.NoteFenced(w.Context(), w.records, host, "", record.Stamp{At: time.Now()})
		w.must(err)
	}
}

// owners returns how many records have each owner; "" is no owner.
func (w *world) owners() map[string]int {
	w.Helper()
	all, err := w.records.Query(w.Context())
	w.must(err)
	owners := map[string]int{}
	for _, r := range all {
		owners[r.Owner]++
	}
	return owners
}

func TestAHundredHostsAreSharedByTheSupervisors(t *testing.T) {
	simulate(t, 0, func(w *world) {
		w.members.latency = 15 * time.Millisecond
		dead := w.startWithHosts(99)
		for _, node := range []string{"ctl2", "ctl3"} { // ctl1 is quicker than these
			p := w.running[node]
			p.delayWrites(50 * time.Millisecond)
		}
		before := w.members.count()
		w.killHosts(dead)
		time.Sleep(2 * time.Second)
		owners := w.owners()
		if owners[""] > 0 || owners["ctl1"] < 20 || owners["ctl2"] < 20 || owners["ctl3"] < 20 {
			w.Errorf("2 s after 99 hosts were fenced they are carried by %v", owners)
		}
		if asked := w.members.count() - before; asked > 99 {
			w.Errorf("the cluster was asked %d times", asked)
		}
	})
}

func TestTheShareOfASupervisorThatClaimsNothingIsClaimedByOthers(t *testing.T) {
	simulate(t, 0, func(w *world) {
		dead := w.startWithHosts(30)
		w.running["ctl2"].kill() // the cluster does not notice
		w.killHosts(dead)
		time.Sleep(3 * time.Second)
		if owners := w.owners(); owners[""] > 0 {
			w.Errorf("they are carried by %v", owners)
		}
	})
}

func TestMonitorSucceedsWhileAHundredHostsAreClaimed(t *testing.T) {
	simulate(t, 0, func(w *world) {
		dead := w.startWithHosts(99)
		for _, p := range w.running {
			p.delayWrites(9 * time.Second) // the cluster is slow
		}
		w.killHosts(dead)
		for range 60 {
			time.Sleep(time.Second)
			for node, p := range w.running {
				if err := p.Healthy(); err != nil {
					w.Fatalf("%s: %v", node, err)
				}
			}
		}
	})
}

func TestAllHostsTogetherTakeNoMoreSlotsThanThereAre(t *testing.T) {
	simulate(t, 0, func(w *world) {
		w.totalSlots = 6
		w.cloud = novasim.New(novasim.Config{Hosts: []string{"alive-1", "alive-2", "big-1", "big-2", "small"}, RebuildTime: 5 * time.Second, Now: time.Now,
			Instances: []novasim.Batch{{Host: "big-1", Count: 30}, {Host: "big-2", Count: 30}, {Host: "small", Count: 4}}})
		for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
			w.start(node)
		}
		w.killHosts([]string{"big-1", "big-2", "small"})
		time.Sleep(10 * time.Second) // each has seen the others' records
		small, most := false, 0
		for range 10 * 120 {
			time.Sleep(100 * time.Millisecond)
			most = max(most, w.cloud.Report().InProgress)
			all := w.allRecords()
			is := func(host string) bool {
				r, _ := store.Find(all, host)
				return r.Phase == record.Evacuated
			}
			small = small || is("small")
			if (is("big-1") || is("big-2")) && !small {
				w.Fatal("the small host is behind a big one")
			}
			if is("big-1") && is("big-2") {
				break
			}
		}
		if report := w.cloud.Report(); most > 6 || most < 5 || report.Evacuated != 64 || report.MostAccepted != 1 {
			w.Errorf("%d were under way at once; %+v", most, report)
		}
	})
}

// tracingNova notes when it has returned each list of services, by a weak pointer to the list.
type tracingNova struct {
	supervisor.Nova
	lists *sync.Map
}

func (n tracingNova) Services(ctx context.Context) ([]nova.Service, error) {
	services, err := n.Nova.Services(ctx)
	if len(services) > 0 {
		services = slices.Clone(services)
		n.lists.Store(weak.Make(&services[0]), time.Now())
	}
	return services, err
}

func TestAnEvacuationFreesItsFirstListsOfServices(t *testing.T) {
	simulate(t, 0, func(w *world) {
		var lists sync.Map
		w.options = func(o *fakes) { o.Nova = tracingNova{o.Nova, &lists} }
		w.cloud = novasim.New(novasim.Config{Hosts: []string{"alive-1", "dead-1", "dead-2"}, RebuildTime: time.Hour,
			Now: time.Now, Instances: []novasim.Batch{{Host: "dead-1", Count: 1}, {Host: "dead-2", Count: 1}}})
		w.start("ctl1")
		w.killHosts([]string{"dead-1"})
		time.Sleep(time.Minute)
		second := time.Now()
		w.killHosts([]string{"dead-2"}) // the supervisor itself keeps the guard's latest result
		time.Sleep(time.Minute)
		if owners := w.owners(); owners["ctl1"] != 2 {
			w.Fatalf("the owners are %v", owners)
		}
		runtime.GC()
		for list, at := range lists.Range {
			if at.(time.Time).Before(second) && list.(weak.Pointer[nova.Service]).Value() != nil {
				w.Errorf("the list of %v is still in memory", at)
			}
		}
	})
}
