package event

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// alike returns n hosts with the entry of h.
func alike(h status.Host, n int) (all []status.Host) {
	for i := range n {
		h.Host = fmt.Sprint("c", i+1)
		all = append(all, h)
	}
	return all
}

// announce has a condition last until it is announced, and then end.
func announce(hosts []status.Host) (all []Notification) {
	a := Announcer{Notify: func(n Notification) { all = append(all, n) }}
	for i, poll := range [][]status.Host{hosts, hosts, nil} {
		a.Observe(status.Snapshot{Hosts: poll}, "", t0.Add(time.Duration(i)*waitingAfter))
	}
	return all
}

// A host gets the same events in a group as alone, with the same IDs: two controllers may form different groups.
func TestEachHostOfAGroupGetsItsOwnEvents(t *testing.T) {
	for want, h := range map[string]status.Host{
		"unfenced needs_operator cleared resolved": entry("", status.Unfenced, status.Lost, record.ActionRequired,
			record.ReasonNotRecorded, "Lost."),
		"unprotected cleared": entry("", status.Unprotected, status.NoHook, record.Deferred, record.ReasonUnprotected,
			"No hook."),
		"asked cleared":       entry("", status.Asked, "", record.NoAction, record.ReasonInProgress, "Probed."),
		"maintenance cleared": entry("", status.Disarmed, "", record.Deferred, record.ReasonMaintenance, "Disarmed."),
		"waiting":             entry("", record.Returning, "", record.NoAction, record.ReasonBooting, "It boots."),
	} {
		t.Run(want, func(t *testing.T) {
			groups, byHost := map[string]Notification{}, map[string][]Notification{}
			for _, n := range announce(alike(h, minGroup)) {
				if n.Host == record.AllHosts {
					groups[n.ID] = n
					continue
				}
				if group := groups[n.PartOf]; group.Name != n.Name || !slices.Contains(group.Hosts, n.Host) {
					t.Errorf("no group precedes %+v", n)
				}
				byHost[n.Host] = append(byHost[n.Host], n)
			}
			for _, host := range alike(h, minGroup) {
				var names []string
				for _, n := range byHost[host.Host] {
					names = append(names, string(n.Name))
				}
				if got := strings.Join(names, " "); got != want {
					t.Errorf("%s has the events %q", host.Host, got)
				}
				same := func(part, alone Notification) bool { return part.ID == alone.ID && !alone.isPart() }
				if alone := announce([]status.Host{host}); !slices.EqualFunc(byHost[host.Host], alone, same) {
					t.Errorf("in a group: %+v\nalone: %+v", byHost[host.Host], alone)
				}
			}
		})
	}
}

func TestAMassFailureWhileTheReceiverIsAway(t *testing.T) {
	lost := entry("", status.Unfenced, status.Lost, record.ActionRequired, record.ReasonNotRecorded, "Lost.")
	for _, c := range []struct {
		name        string
		hosts, want int
		ends        bool
	}{
		{name: "the queue has room for its beginning and its end", hosts: 200, ends: true, want: 4 * (1 + 200)},
		{name: "parts that did not fit follow, and no second group", hosts: 600, want: 2 * (1 + 600)},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, a := &receiver{answers: slices.Repeat([]int{503}, 4)}, &Announcer{}
				w, _ := testWebhook(r, func() bool { return true }, a.Standing)
				a.Notify = w.Enqueue
				a.Observe(status.Snapshot{Hosts: alike(lost, c.hosts)}, "", t0)
				a.Observe(status.Snapshot{Hosts: alike(lost, c.hosts)}, "", t0.Add(pageAfter))
				if c.ends {
					a.Observe(status.Snapshot{}, "", t0.Add(time.Minute))
				}
				go w.Run(t.Context())
				time.Sleep(time.Minute)
				ids := strings.Fields(r.has())
				if distinct := len(slices.Compact(slices.Sorted(slices.Values(ids)))); len(ids) != c.want ||
					distinct != c.want {
					t.Errorf("%d events with %d IDs, want %d", len(ids), distinct, c.want)
				}
			})
		})
	}
}

func TestTwoUnhealthyHostsShareANotification(t *testing.T) {
	for cause, want := range map[status.Cause]int{status.Unhealthy: 1, status.Lost: 2} {
		h := status.Host{Phase: status.Unfenced, Cause: cause, WaitingFor: "Check the network."}
		pages := 0
		for _, n := range announce(alike(h, 2)) {
			if n.Name == NeedsOperator && !n.isPart() {
				pages++
			}
		}
		if pages != want {
			t.Errorf("%s: %d pages, want %d", cause, pages, want)
		}
	}
}
