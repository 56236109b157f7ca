package evacuate_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/test/novasim"
)

const year = 365 * 24 * time.Hour

// simulateOneInstance has one instance on the dead host. The scheduler prefers d3, and then d2.
func simulateOneInstance(t *testing.T, test func(w *world, id string)) {
	batches := []novasim.Batch{{Host: dead}, {Host: "d1", Count: 5}, {Host: "d2", Count: 3}}
	simulateCloud(t, novasim.Config{Instances: batches}, func(w *world) {
		w.engine.Monitors, w.engine.AsksMonitors = w.cloud.Monitors(), true
		test(w, w.cloud.State().Instances[0].ID)
	})
}

func (w *world) rebuildsOn(host string) (n int) {
	for _, m := range w.cloud.Migrations(dead) {
		if m.Dest == host {
			n++
		}
	}
	return n
}

func TestAnInstanceAvoidsTheHostsOfItsOldDomains(t *testing.T) {
	simulateOneInstance(t, func(w *world, id string) {
		for _, host := range []string{"d2", "d3"} {
			w.must(w.cloud.LeaveOldDomain(id, host, time.Now().Add(-year)))
		}
		// Nothing else keeps the fourth request from them.
		w.changeHost("d1", novasim.HostChange{Fail: new("No space left on device"), FailCount: 3})
		report := w.owner.OnProgress
		w.owner.OnProgress = func(p evacuate.Progress) {
			report(p)
			if status := record.Join(p.Messages...); status.Pages() {
				w.Errorf("it raises an alert: %s", status)
			}
		}
		w.run(nil)
		if got := w.cloud.Instance(id).Host; got != "d1" || w.rebuildsOn("d2") > 1 || w.rebuildsOn("d3") != 1 {
			w.Errorf("it is on %s, after %d rebuilds on d2 and %d on d3; want d1, and no repetition",
				got, w.rebuildsOn("d2"), w.rebuildsOn("d3"))
		}
	})
}

func TestADomainBindsTheRetriesUnlessItIsShownToBeOldAndShutOff(t *testing.T) {
	leave := func(created func() time.Time) func(*world, string) {
		return func(w *world, id string) { w.must(w.cloud.LeaveOldDomain(id, "d3", created())) }
	}
	leaveOld := leave(func() time.Time { return time.Now().Add(-year) })
	for name, prepare := range map[string]func(w *world, id string){
		"its age is unknown":           leave(func() time.Time { return time.Time{} }),
		"it is newer than the fencing": leave(func() time.Time { return time.Now().Add(time.Second) }),
		"its host's clock may be behind": leave(func() time.Time {
			return time.Now().Add(time.Minute - record.MaxClockSkew)
		}),
		"its monitor is silent": func(w *world, id string) {
			leaveOld(w, id)
			w.changeHost("d3", novasim.HostChange{Monitor: novasim.MonitorUnreachable})
		},
		"it runs": func(w *world, id string) {
			w.cloud.StartBehindNova(id, "d3")
			w.backdateDomains(false)
		},
		"a rebuild has started it, whatever its time says": func(w *world, id string) {
			w.must(w.cloud.FailWrites(id, lostResult))
			w.backdateDomains(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateOneInstance(t, func(w *world, id string) {
				prepare(w, id)
				w.run(func() {
					time.Sleep(2 * time.Minute)
					w.expectAlert("probably runs on d3")
					w.cloud.Undefine(id, "d3")
				})
				if got := w.cloud.Instance(id).Host; got != "d3" || w.rebuildsOn("d1")+w.rebuildsOn("d2") > 0 {
					w.Errorf("it is on %s, want all its rebuilds on d3", got)
				}
			})
		})
	}
}

// backdateDomains has the monitors show each domain as a year old, and also as shut off if isShutOff.
func (w *world) backdateDomains(isShutOff bool) {
	monitors := w.cloud.Monitors()
	monitors.OnGuests = func(_ context.Context, r instancemonitor.GuestRequest) (map[string]instancemonitor.Guest, error) {
		guests, err := w.cloud.AskGuests(r)
		for id, guest := range guests {
			guest.Created = guest.Created.Add(-year)
			if isShutOff {
				guest.State = instancemonitor.ShutOff
			}
			guests[id] = guest
		}
		return guests, err
	}
	w.engine.Monitors, w.engine.AsksMonitors = monitors, true
}

// The monitor's last answer about the domain is then out of date.
func TestAnOldDomainThatIsStartedBeforeTheRetryBindsIt(t *testing.T) {
	simulateOneInstance(t, func(w *world, id string) {
		w.must(w.cloud.LeaveOldDomain(id, "d3", time.Now().Add(-year)))
		monitors, once := w.cloud.Monitors(), sync.Once{}
		monitors.OnReport = func(_ context.Context, node instancemonitor.Node) (instancemonitor.Report, error) {
			once.Do(func() { w.cloud.StartBehindNova(id, "d3") })
			return w.cloud.Monitor(node.Host)
		}
		w.engine.Monitors, w.engine.AsksMonitors = monitors, true
		w.run(func() {
			time.Sleep(2 * time.Minute)
			if got := w.cloud.Instance(id).GuestsOn; !slices.Equal(got, []string{"d3"}) {
				w.Errorf("guests: got %v, want only the one on d3", got)
			}
			w.cloud.Undefine(id, "d3")
		})
	})
}

func TestTheAlertNamesAnOldDomainOnTheOnlyHostWithRoom(t *testing.T) {
	simulateOneInstance(t, func(w *world, id string) {
		w.must(w.cloud.LeaveOldDomain(id, "d3", time.Now().Add(-year)))
		w.changeHost("d1", novasim.HostChange{Capacity: new(5)})
		w.changeHost("d2", novasim.HostChange{Capacity: new(3)})
		w.run(func() {
			time.Sleep(7 * time.Minute)
			w.expectAlert("virsh undefine --keep-nvram " + id)
			w.cloud.Undefine(id, "d3")
		})
		if got := w.cloud.Instance(id).Host; got != "d3" {
			w.Errorf("it is on %s, want d3", got)
		}
	})
}
