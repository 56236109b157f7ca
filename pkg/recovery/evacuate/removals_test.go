package evacuate_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/test/novasim"
)

var lostResult = novasim.WriteFault{At: novasim.AfterSpawn}

// healing is a world whose engine has leftover guests removed.
type healing struct {
	*world
	// vetoes are those that the engine has seen of every host, and freshVetoes those that it would read.
	vetoes, freshVetoes atomic.Uint64

	mu        sync.Mutex
	announced []evacuate.Removal
	// firstAlert is the first status that has asked for an operator, and alertAfter when that was.
	firstAlert string
	alertAfter time.Duration
	movedAt    map[string]time.Time
}

// simulateLostResults has the first rebuild of each instance lose its result.
func simulateLostResults(t *testing.T, batches []novasim.Batch, test func(h *healing)) {
	t.Helper()
	simulateCloud(t, novasim.Config{Instances: batches}, func(w *world) {
		h := &healing{world: w, movedAt: map[string]time.Time{}}
		w.changeHosts(novasim.HostChange{Storage: "nfs"}, dead, "d1", "d2", "d3")
		w.askMonitors()
		w.engine.Policy.MaxInFlight, w.maxInFlight = 16, 16
		ids, began, report := w.ids(), time.Now(), w.owner.OnProgress
		for _, id := range ids {
			w.must(w.cloud.FailWrites(id, lostResult))
		}
		w.owner.OnProgress = func(p evacuate.Progress) {
			report(p)
			h.mu.Lock()
			defer h.mu.Unlock()
			if status := record.Join(p.Messages...); status.Pages() && h.firstAlert == "" {
				h.firstAlert, h.alertAfter = status.String(), time.Since(began)
			}
			for _, id := range ids {
				if h.movedAt[id].IsZero() && w.cloud.Instance(id).Host != dead {
					h.movedAt[id] = time.Now()
				}
			}
		}
		w.monitors.OnGuests = func(_ context.Context, r instancemonitor.GuestRequest,
		) (map[string]instancemonitor.Guest, error) {
			time.Sleep(20 * time.Millisecond)
			return w.cloud.AskGuests(r)
		}
		w.engine.RemovesGuests = true
		w.owner.Vetoes = func(string) permit.Vetoes { return permit.Vetoes(h.vetoes.Load()) }
		w.owner.ReadVetoes = func(context.Context, string) (permit.Vetoes, error) {
			return permit.Vetoes(h.freshVetoes.Load()), nil
		}
		w.owner.OnRemoval = func(r evacuate.Removal) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.announced = append(h.announced, r)
		}
		test(h)
		time.Sleep(monitor.RemovalTimeout) // a removal outlasts its client
	})
}

func volumes(n int) []novasim.Batch {
	return []novasim.Batch{{Host: dead, Count: n, Name: "volume", BootVolume: true}}
}

// requireHealed fails unless all n instances have moved after so many removals, each announced once, without an alert.
func (h *healing) requireHealed(n, removals int) []novasim.Removal {
	h.Helper()
	h.requireAllEvacuated(n, 12)
	all := h.cloud.Removals()
	if len(all) != removals || len(h.announced) != removals || h.firstAlert != "" {
		h.Fatalf("got %d removals, %d events and the alert %q; want %d, as many, and none",
			len(all), len(h.announced), h.firstAlert, removals)
	}
	return all
}

// mostAtOnce returns the most instances that were down together because of a removal, on one host and on all.
func (h *healing) mostAtOnce() (onOne, onAll int) {
	all := h.cloud.Removals()
	for _, r := range all {
		here, anywhere := 0, 0
		for _, other := range all {
			if !other.Began.After(r.Began) && h.movedAt[other.Instance].After(r.Began) {
				anywhere++
				if other.Host == r.Host {
					here++
				}
			}
		}
		onOne, onAll = max(onOne, here), max(onAll, anywhere)
	}
	return onOne, onAll
}

func TestOneLeftoverGuestWithAVolumeIsRemovedFirst(t *testing.T) {
	batches := slices.Concat(disks(5), volumes(1), disks(5))
	simulateLostResults(t, batches, func(h *healing) {
		says := h.captureReport("Nova has lost the results of 11 rebuilds")
		h.run(nil)
		all := h.requireHealed(11, 11)
		first := all[0].Instance
		if name := h.cloud.Instance(first).Name; !strings.HasPrefix(name, "volume") {
			t.Errorf("%s went first, want the one with a volume", name)
		}
		if all[1].Began.Before(h.movedAt[first]) {
			t.Errorf("the second removal began at %v, before the first retry had succeeded", all[1].Began)
		}
		for _, r := range all {
			if silent := h.movedAt[r.Instance].Sub(r.Ended); silent > 12*time.Second {
				t.Errorf("an instance was down for %v after its removal; its rebuild takes 5 s", silent)
			}
		}
		if *says == "" {
			t.Error("no status has said that the instances heal")
		}
	})
}

func TestALeftoverGuestIsNotRetriedWhileItAwaitsItsTurn(t *testing.T) {
	simulateLostResults(t, volumes(4), func(h *healing) {
		for _, id := range h.ids() {
			h.must(h.cloud.SetShutdownTime(id, novasim.IgnoresPowerButton))
		}
		h.runFor(70 * time.Second)
		if n, removals := h.requests(), len(h.cloud.Removals()); n != 2*4 || removals != 1 {
			t.Errorf("got %d requests and %d removals, want one retry of each instance, and one removal", n, removals)
		}
	})
}

// roomFor is an Outlook in which each host holds so many instances.
type roomFor struct {
	evacuate.Outlook
	each int
	on   map[string]string
}

func (r roomFor) Add(id, host string)     { r.on[id] = host }
func (r roomFor) Request(id, host string) { r.on[id] = host }

func (r roomFor) Fit(id, host string) evacuate.Fit {
	free := r.each
	for other, on := range r.on {
		if on == host && other != id {
			free--
		}
	}
	return evacuate.Fit{Refused: free < 1, Free: float64(free)}
}

func TestNoMoreGuestsAreRemovedThanCanBeRetriedAtOnce(t *testing.T) {
	for name, c := range map[string]struct{ room, slots, perDestination, onOne, onAll int }{
		"the slots":                {100, 4, 8, 4, 4},
		"the destination's limit":  {100, 16, 2, 2, 6},
		"the burst":                {100, 64, 16, 12, 16},
		"the destination's room":   {4, 16, 8, 4, 11},
		"no forecast shows a room": {0, 16, 8, 1, 3},
	} {
		t.Run(name, func(t *testing.T) {
			simulateLostResults(t, volumes(36), func(h *healing) {
				h.engine.Policy.MaxInFlight, h.engine.Policy.PerDestination, h.maxInFlight = c.slots, c.perDestination, c.slots
				h.owner.Forecast = func(context.Context, string) (evacuate.Forecast, error) {
					if c.room == 0 {
						return nil, errors.New("placement refuses")
					}
					return func() evacuate.Outlook { return roomFor{each: c.room, on: map[string]string{}} }, nil
				}
				h.run(nil)
				h.requireHealed(36, 36)
				if onOne, onAll := h.mostAtOnce(); onOne > c.onOne || onAll > c.onAll || onAll <= c.onAll/2 {
					t.Errorf("%d were down at once, and %d on one host; want up to %d and %d", onAll, onOne, c.onAll, c.onOne)
				}
			})
		})
	}
}

func TestRemovalsStopWhileARetryFails(t *testing.T) {
	simulateLostResults(t, volumes(6), func(h *healing) {
		announce, fault := h.owner.OnRemoval, "Binding failed for port p"
		var once sync.Once
		h.owner.OnRemoval = func(r evacuate.Removal) {
			announce(r)
			once.Do(func() { h.changeHosts(novasim.HostChange{Fail: &fault}, "d1", "d2", "d3") })
		}
		h.run(func() {
			time.Sleep(8 * time.Minute)
			all := h.cloud.Removals()
			if len(all) != 1 {
				t.Errorf("%d guests were removed, although the first retry fails", len(all))
			}
			h.expectAlert(h.cloud.Instance(all[0].Instance).Name)
			h.changeHosts(novasim.HostChange{Fail: new("")}, "d1", "d2", "d3")
		})
		h.requireAllEvacuated(6, 40)
	})
}

func TestOnlyThreeGuestsOfAnInstanceAreRemovedAndNoOtherMeanwhile(t *testing.T) {
	simulateLostResults(t, volumes(3), func(h *healing) {
		for _, id := range h.ids() {
			h.must(h.cloud.FailWrites(id, slices.Repeat([]novasim.WriteFault{lostResult}, 9)...))
		}
		h.runFor(12 * time.Minute)
		all := h.cloud.Removals()
		if len(all) != 3 || all[0].Instance != all[1].Instance || all[0].Instance != all[2].Instance {
			t.Errorf("got %+v, want three removals for one instance", all)
		}
		h.expectAlert("more than 3 of its rebuilds have been lost")
	})
}

func TestRetriesThatFindOneGuestCountOnceTowardsItsRemovals(t *testing.T) {
	simulateLostResults(t, volumes(1), func(h *healing) {
		// A failed cleanup hides that a retry has found the guest, so each looks like the start of another.
		h.changeHosts(novasim.HostChange{CleanupFails: new(true)}, "d1", "d2", "d3")
		h.run(func() {
			for len(h.cloud.Migrations("")) < 6 {
				time.Sleep(time.Second)
			}
			h.changeHosts(novasim.HostChange{CleanupFails: new(false)}, "d1", "d2", "d3")
		})
		h.requireAllEvacuated(1, 12)
		if all := h.cloud.Removals(); len(all) != 1 {
			t.Errorf("got %+v, want one removal", all)
		}
	})
}

func TestAUsersStopOfALeftoverGuestsInstanceDelaysNoRemoval(t *testing.T) {
	simulateLostResults(t, volumes(3), func(h *healing) {
		h.vetoes.Store(uint64(permit.Held))
		h.run(func() {
			time.Sleep(time.Minute)
			for _, id := range h.ids() {
				h.must(h.cloud.Stop(id, "req-user-"+id))
			}
			h.vetoes.Store(uint64(permit.None))
		})
		h.requireAllEvacuated(3, 12)
	})
}

func TestRemovalsStopOnceTwoRetriesHaveFailed(t *testing.T) {
	simulateLostResults(t, volumes(3), func(h *healing) {
		announce := h.owner.OnRemoval
		h.owner.OnRemoval = func(r evacuate.Removal) {
			if announce(r); len(h.announced) > 1 { // the first retry succeeds, so the two others go together
				h.must(h.cloud.FailWrites(r.ID, lostResult))
			}
		}
		h.runFor(12 * time.Minute)
		if all := h.cloud.Removals(); len(all) != 3 {
			t.Errorf("got %d removals, want one for each instance", len(all))
		}
		h.expectAlert("Leftover guests")
	})
}

func TestALeftoverGuestThatIsKeptAsksForAnOperator(t *testing.T) {
	everywhere := func(c novasim.HostChange) func(*healing) {
		return func(h *healing) { h.changeHosts(c, "d1", "d2", "d3") }
	}
	for name, c := range map[string]struct {
		change func(*healing)
		says   string
		after  time.Duration
	}{
		"its monitor keeps guests": {everywhere(novasim.HostChange{Refusal: new(instancemonitor.KeepsGuests)}),
			"--keep-leftover-guests", 0},
		"its monitor is silent": {func(h *healing) {
			h.monitors.OnGuests = func(context.Context, instancemonitor.GuestRequest,
			) (map[string]instancemonitor.Guest, error) {
				return nil, instancemonitor.ErrSilent
			}
		}, "there is no response", 30 * time.Second},
		"its host is in maintenance": {func(h *healing) { h.vetoes.Store(uint64(permit.NodeMaintenance)) },
			"it is in maintenance mode", 10 * time.Minute},
		"that maintenance has just begun": {func(h *healing) { h.freshVetoes.Store(uint64(permit.Disarmed)) },
			"stalled", 10 * time.Minute},
		"its monitor cannot read its disk": {func(h *healing) {
			ask := h.monitors.OnDisks
			h.monitors.OnDisks = func(ctx context.Context, host string, q instancemonitor.DiskQuestion,
			) (instancemonitor.DiskAnswer, error) {
				answer, err := ask(ctx, host, q)
				if h.requests() > 0 {
					answer.Found, answer.Unknown = nil, answer.Found
				}
				return answer, err
			}
		}, "Remove no guest yet", 10 * time.Minute},
		"no rebuild has started it": {func(h *healing) {
			for _, host := range []string{"d1", "d2", "d3"} {
				h.cloud.StartBehindNova(h.ids()[0], host)
			}
		}, "no rebuild that has started that guest", 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulateLostResults(t, disks(1), func(h *healing) {
				c.change(h)
				h.runFor(c.after + time.Minute)
				if all := h.cloud.Removals(); len(all) > 0 {
					t.Errorf("removed: %+v", all)
				}
				h.expectAlert(c.says)
				if h.alertAfter < c.after || h.alertAfter > c.after+time.Minute {
					t.Errorf("the alert came after %v, want %v: %s", h.alertAfter, c.after, h.firstAlert)
				}
			})
		})
	}
}

func TestAGuestWithABlockDeviceIsLeftToTheProcedure(t *testing.T) {
	simulateLostResults(t, slices.Concat(volumes(1), disks(1)), func(h *healing) {
		h.changeHosts(novasim.HostChange{Refusal: new(instancemonitor.BlockDevice)}, "d1", "d2", "d3")
		h.runFor(3 * time.Minute)
		all := h.cloud.Removals()
		if len(all) != 1 || strings.HasPrefix(h.cloud.Instance(all[0].Instance).Name, "volume") {
			t.Errorf("removed %+v, want only the guest without a volume", all)
		}
		h.expectAlert("it has a block device")
		h.requireMessage("Remove the guest and its block devices. Follow 'Leftover guests'")
		if status := record.Join(h.lastReport.Messages...).String(); strings.Contains(status, "virsh") {
			t.Errorf("status offers a command that leaves the devices: %s", status)
		}
	})
}

// The backoff has grown to minutes by the end of the maintenance, so the last retry proves nothing any more.
func TestARemovalNeedsARecentRetry(t *testing.T) {
	simulateLostResults(t, volumes(1), func(h *healing) {
		h.vetoes.Store(uint64(permit.Standby))
		var ended time.Time
		var before int
		took := h.run(func() {
			time.Sleep(8*time.Minute + 30*time.Second)
			ended, before = time.Now(), h.requests()
			h.vetoes.Store(0)
		})
		h.requireHealed(1, 1)
		if since := h.requests() - before; since != 2 || time.Since(ended) > 40*time.Second {
			t.Errorf("%d requests after the maintenance, and the end after %v; want 2, at once", since, took)
		}
	})
}

// slowList is a Nova that calls meanwhile between reading a host's instances and returning them.
type slowList struct {
	evacuate.Nova
	meanwhile func([]nova.Server)
}

func (n slowList) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	servers, err := n.Nova.Servers(ctx, host)
	n.meanwhile(servers)
	return servers, err
}

// While a list is on its way, an administrator replaces the leftover guest, and the monitor then reports the new one.
func TestAGuestThatIsSightedAfterThePollIsNotRemoved(t *testing.T) {
	simulateLostResults(t, volumes(1), func(h *healing) {
		ask, isReplaced := h.monitors.OnGuests, make(chan struct{})
		h.monitors.OnGuests = func(ctx context.Context, r instancemonitor.GuestRequest,
		) (map[string]instancemonitor.Guest, error) {
			<-isReplaced
			return ask(ctx, r)
		}
		h.engine.Nova = slowList{h.engine.Nova, func(servers []nova.Server) {
			if len(servers) == 0 || servers[0].Exception.Guest != nova.FoundGuest || servers[0].TaskState != "" {
				return
			}
			id, host := servers[0].ID, h.cloud.Migrations(dead)[0].Dest
			h.cloud.DestroyGuest(id, host)
			h.cloud.Undefine(id, host)
			h.must(h.cloud.Evacuate(id, host, false, "req-admin"))
			time.Sleep(20 * time.Second)
			close(isReplaced)
			time.Sleep(time.Second)
		}}
		h.run(nil)
		time.Sleep(time.Minute)
		h.requireHealed(1, 0)
	})
}

func TestALostRemovalIsRepeatedForTheSameGuest(t *testing.T) {
	for _, arrives := range []bool{false, true} {
		t.Run(fmt.Sprint("it arrives: ", arrives), func(t *testing.T) {
			simulateLostResults(t, volumes(4), func(h *healing) {
				ask := h.monitors.OnGuests
				var isLost atomic.Bool
				h.monitors.OnGuests = func(ctx context.Context, r instancemonitor.GuestRequest,
				) (map[string]instancemonitor.Guest, error) {
					if len(r.Remove) == 0 || isLost.Swap(true) {
						return ask(ctx, r)
					}
					if arrives {
						_, _ = ask(ctx, r)
					}
					return nil, instancemonitor.ErrSilent
				}
				h.run(nil)
				if all := h.requireHealed(4, 4); all[1].Began.Before(h.movedAt[all[0].Instance]) {
					t.Errorf("a second guest was removed before the first one's retry: %+v", all)
				}
			})
		})
	}
}

func TestANewOwnerAwaitsTheRetryAfterItsPredecessorsRemoval(t *testing.T) {
	simulateLostResults(t, volumes(4), func(h *healing) {
		for _, id := range h.ids() {
			h.must(h.cloud.SetShutdownTime(id, novasim.IgnoresPowerButton))
		}
		before := h.owner
		h.takeOverAfter(40 * time.Second)
		h.engine.Unconfirmed, h.engine.Monitors = false, h.monitors
		h.engine.AsksMonitors, h.engine.RemovesGuests = true, true
		*h.owner = *before
		if n := len(h.cloud.Removals()); n != 1 {
			t.Fatalf("the first owner has begun %d removals, want 1", n)
		}
		h.run(nil)
		if all := h.requireHealed(4, 4); all[1].Began.Before(h.movedAt[all[0].Instance]) {
			t.Errorf("a second guest was removed before the first one's retry: %+v", all)
		}
	})
}

func TestAGuestThatVanishedBeforeTheOwnerLookedIsNoFirstRemoval(t *testing.T) {
	simulateLostResults(t, volumes(4), func(h *healing) {
		before := h.owner
		h.engine.RemovesGuests = false
		h.takeOverAfter(40 * time.Second)
		h.engine.Unconfirmed, h.engine.Monitors = false, h.monitors
		h.engine.AsksMonitors, h.engine.RemovesGuests = true, true
		*h.owner = *before
		vanished := h.cloud.Instance(h.ids()[0])
		h.cloud.DestroyGuest(vanished.Name, vanished.GuestsOn[0])
		h.run(nil)
		all := h.cloud.Removals()
		if len(all) != 3 || all[1].Began.Before(h.movedAt[all[0].Instance]) {
			t.Errorf("got the removals %+v, want three, and the second after the first one's retry", all)
		}
	})
}

func TestNoOtherGuestIsRemovedAfterARemovalThatAPowerCutHasEnded(t *testing.T) {
	simulateLostResults(t, volumes(4), func(h *healing) {
		for _, id := range h.ids() {
			h.must(h.cloud.SetShutdownTime(id, novasim.IgnoresPowerButton))
		}
		time.AfterFunc(40*time.Second, func() {
			first := h.cloud.Removals()[0]
			h.changeHost(first.Host, novasim.HostChange{Power: "off"})
			h.changeHost(first.Host, novasim.HostChange{Power: "on", Refusal: new(instancemonitor.KeepsGuests)})
		})
		h.runFor(5 * time.Minute)
		if all := h.cloud.Removals(); len(all) != 1 || h.firstAlert == "" {
			t.Errorf("got the removals %+v and the alert %q, want only the first, and an alert", all, h.firstAlert)
		}
	})
}

func TestAnObserverSeesWhetherALeftoverGuestHeals(t *testing.T) {
	simulateLostResults(t, volumes(2), func(h *healing) {
		h.freshVetoes.Store(uint64(permit.Standby))
		h.runFor(2 * time.Minute)
		r := record.Record{Phase: record.Evacuating, Since: h.engine.Marker.Since}
		for hold, want := range map[record.Hold]record.InstanceCause{
			"": record.CauseHealing, record.HeldByOperator: record.CauseLeftoverGuest,
		} {
			r.Hold = hold
			observation := evacuate.Observation{Host: dead, Record: r, Cluster: evacuate.NoCluster{Died: r.Since},
				Monitors: h.monitors, AsksMonitors: true, RemovesGuests: true}
			listing, err := observation.Run(h.Context(), h.nova, h.engine.Policy, time.Now)
			h.must(err)
			for _, i := range listing.Instances {
				if cause := listing.CauseOf(i); cause != want || listing.Why[i.ID].NeedsOperator() != (hold != "") {
					t.Errorf("hold %q: got %s (%s), want %s", hold, cause, listing.Why[i.ID], want)
				}
			}
		}
	})
}

func TestStuckRebuildsAreToldApartAndNotRetried(t *testing.T) {
	simulate(t, 2, func(w *world) {
		ids := w.ids()
		w.must(w.cloud.FailWrites(ids[0], novasim.WriteFault{At: novasim.BeforeSpawn, Loses: novasim.AllWrites}))
		w.must(w.cloud.FailWrites(ids[1], novasim.WriteFault{At: novasim.AfterSpawn, Loses: novasim.AllWrites}))
		w.owner.OnPoll = func([]nova.Service) (hosts evacuate.FencedHosts) {
			for _, host := range []string{"d1", "d2", "d3"} {
				report, err := w.cloud.Monitor(host)
				w.must(err)
				domains := map[string]instancemonitor.Domain{}
				for _, d := range report.Domains {
					domains[d.ID] = d
				}
				hosts.GuestReports.Hosts = append(hosts.GuestReports.Hosts,
					history.HostReport{Host: host, Domains: domains, IsCurrent: true})
			}
			return hosts
		}
		w.runFor(8 * time.Minute)
		w.expectAlert("Down, without a guest: "+w.cloud.Instance(ids[0]).Name,
			"Running, and perhaps in use: "+w.cloud.Instance(ids[1]).Name)
		if w.requests() != 2 {
			t.Errorf("got %d requests, want no retry", w.requests())
		}
	})
}
