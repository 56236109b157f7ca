package supervisor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// This file reports hosts that rebooted without ever having a record, and whose guests are off. Nova starts those only
// with resume_guests_state_on_host_boot. nova-evac starts none: without a record it does not know what became of them.

const (
	// unseenOutage is how far before its own start a supervisor checks for an outage of a compute host that is a full
	// member. Without quorum no supervisor runs, and Pacemaker keeps no trace of a node that rejoins before it is
	// fenced.
	unseenOutage = time.Hour
	// computeStart is how long to wait for the nova-compute of a host that is online again.
	computeStart = 15 * time.Minute
)

// reboot is a host that may have rebooted.
type reboot struct {
	// lost is the earliest possible start of the outage, onlineAt is when the host was seen online again, and
	// inspectedAt is when its guests were last inspected.
	lost, onlineAt, inspectedAt time.Time
	// off are the instances whose guests were off then; nil before the first inspection. host is the name in Nova.
	off  []status.Instance
	host string
}

// suspectMembers schedules an inspection of the guests of all compute hosts that are full members.
func (w *lossWatch) suspectMembers() {
	for node, cover := range w.coverage.Nodes {
		if cover.Member {
			w.reboots[node] = &reboot{lost: w.s.began.Add(-unseenOutage), onlineAt: w.s.Now()}
		}
	}
}

// pollReboots returns, by node, the hosts that are online again and whose guests are off. It skips the nodes in
// offline.
func (w *lossWatch) pollReboots(ctx context.Context, offline map[string]bool) (map[string]status.Host, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout) // a request to a dead nova-compute takes a minute
	defer cancel()
	hosts := map[string]status.Host{}
	var errs []error
	for _, node := range slices.Sorted(maps.Keys(w.reboots)) {
		c, plug := w.reboots[node], w.coverage.Nodes[node].Plug
		if plug == "" || len(cib.Plugged(w.s.cache.all(), plug, node)) > 0 || w.isDisarmed(ctx, plug, node) {
			delete(w.reboots, node)
			continue
		}
		if offline[node] {
			continue
		}
		if c.off == nil || w.s.Now().Sub(c.inspectedAt) >= lossIdleInterval {
			errs = append(errs, w.inspectGuests(ctx, node, c))
		}
		switch {
		case len(c.off) > 0:
			hosts[node] = c.status(node)
		case c.off != nil, w.s.Now().Sub(c.onlineAt) > computeStart:
			delete(w.reboots, node)
		}
	}
	return hosts, errors.Join(errs...)
}

// inspectGuests finds out which guests of a host are off, if its nova-compute runs.
func (w *lossWatch) inspectGuests(ctx context.Context, node string, c *reboot) error {
	view, err := w.s.view(ctx, busyPollInterval)
	if err != nil || !view.Nodes[node].Live() {
		return err
	}
	services, err := w.s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	cloud := w.s.cloud(services)
	m := cloud.Named(w.coverage.Nodes[node].Plug)
	// A heartbeat from before the host was seen online may predate its outage.
	if m.State != hostname.Unique || !m.Service.Up || history.Stamp(m.Service.Updated).Before(cloud.Clock.Time(c.onlineAt)) {
		return nil
	}
	servers, err := w.s.Nova.Servers(ctx, m.Service.Host)
	if err != nil {
		return err
	}
	off := []status.Instance{}
	for _, i := range servers {
		if c.off != nil && !slices.ContainsFunc(c.off, func(known status.Instance) bool { return known.ID == i.ID }) {
			continue
		}
		runs, crashed, err := w.guest(ctx, i, cloud.Clock.LocalFencing(c.lost))
		if err != nil {
			return err
		}
		if runs && c.off == nil { // a reboot spares no guest, so one query is enough for a healthy host
			off = off[:0]
			break
		}
		if crashed {
			off = append(off, status.Instance{ID: i.ID, Name: i.Name, State: evacuate.Skipped})
		}
	}
	c.off, c.host, c.inspectedAt = off, m.Service.Host, w.s.Now()
	return nil
}

// guest reports whether an instance's guest runs, and whether it has been off since the outage without a user having
// stopped it.
func (w *lossWatch) guest(ctx context.Context, i nova.Server, outage history.FencingTime) (runs, crashed bool, err error) {
	switch {
	case i.TaskState != "":
	case i.VMState == "active":
		if runs, err = w.s.Nova.IsGuestRunning(ctx, i.ID); isRefusal(err) {
			return false, false, nil
		}
		return runs, !runs, err
	case i.VMState == "stopped" && outage.FirstPossiblyBefore(history.Stamp(i.Updated)):
		actions, err := w.s.Nova.Actions(ctx, i.ID)
		last := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "stop" })
		return false, last >= 0 && actions[last].ByNova && outage.FirstPossiblyBefore(history.Stamp(actions[last].Started)), err
	}
	return false, false, nil
}

func (c *reboot) status(node string) status.Host {
	h := status.Host{Host: c.host, Phase: status.Unfenced, Cause: status.Rebooted, Power: "running", Since: c.onlineAt,
		Updated: c.inspectedAt, Instances: c.off}.WithStatus(record.Join(guestsAreOff(c.host, len(c.off))))
	if h.Total = len(c.off); node != c.host {
		h.Node = node
	}
	return h
}

// guestsAreOff reports that a host has rebooted without a record.
func guestsAreOff(host string, instances int) blocker {
	return blocker{
		Reason:  record.ReasonInstancesDown,
		Problem: fmt.Sprintf("%s has rebooted without a record. Instances that are off although no user stopped them: %d.", host, instances),
		Next:    "nova-evac does not start them.",
		Action: record.Steps("List them: nova-evac status --instances "+host,
			"Start each one: openstack server reboot --hard ID"),
	}
}
