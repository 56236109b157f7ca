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

// This file names a host that came back without ever having had a record, and whose guests are off. Nova starts them only
// with resume_guests_state_on_host_boot. nova-evac starts none: without a record it does not know what became of them.

const (
	// unseenOutage is how long before its own start a supervisor suspects an outage of a compute host that is a full
	// member. Without quorum no supervisor runs, and Pacemaker keeps no trace of a node that rejoins before it is fenced.
	unseenOutage = time.Hour
	// computeStart is how long the nova-compute of a host that is back is waited for.
	computeStart = 15 * time.Minute
)

// reboot is a host that may have rebooted.
type reboot struct {
	// lost is the earliest moment of its outage, back is when it was seen back, and looked is when its guests were.
	lost, back, looked time.Time
	// off are the instances whose guests were off then; nil: nobody has looked yet. host is its name in Nova.
	off  []status.Instance
	host string
}

// suspectMembers has the guests of all compute hosts that are full members looked at.
func (w *lossWatch) suspectMembers() {
	for node, cover := range w.coverage.Nodes {
		if cover.Member {
			w.reboots[node] = &reboot{lost: w.s.began.Add(-unseenOutage), back: w.s.Now()}
		}
	}
}

// pollReboots returns the hosts that are back and whose guests are off, by node. away are the nodes that are not back.
func (w *lossWatch) pollReboots(ctx context.Context, away map[string]bool) (map[string]status.Host, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout) // a question to a nova-compute that is dead takes a minute
	defer cancel()
	hosts := map[string]status.Host{}
	var errs []error
	for _, node := range slices.Sorted(maps.Keys(w.reboots)) {
		c, plug := w.reboots[node], w.coverage.Nodes[node].Plug
		if plug == "" || len(cib.Plugged(w.s.cache.all(), plug, node)) > 0 || w.isDisarmed(ctx, plug, node) {
			delete(w.reboots, node)
			continue
		}
		if away[node] {
			continue
		}
		if c.off == nil || w.s.Now().Sub(c.looked) >= lossIdleInterval {
			errs = append(errs, w.inspectGuests(ctx, node, c))
		}
		switch {
		case len(c.off) > 0:
			hosts[node] = c.status(node)
		case c.off != nil, w.s.Now().Sub(c.back) > computeStart:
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
	// A heartbeat from before the host was back may be from before its outage.
	if m.State != hostname.Unique || !m.Service.Up || history.Stamp(m.Service.Updated).Before(cloud.Clock.Time(c.back)) {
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
		if runs && c.off == nil { // a reboot spares no guest, and one question to a healthy host is enough
			off = off[:0]
			break
		}
		if crashed {
			off = append(off, status.Instance{ID: i.ID, Name: i.Name, State: evacuate.Skipped})
		}
	}
	c.off, c.host, c.looked = off, m.Service.Host, w.s.Now()
	return nil
}

// guest reports whether the guest of an instance runs, and whether it is off since an outage although no user wants that.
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
	h := status.Host{Host: c.host, Phase: status.Unfenced, Cause: status.Rebooted, Power: "running", Since: c.back,
		Updated: c.looked, Instances: c.off}.WithStatus(record.Join(guestsAreOff(c.host, len(c.off))))
	if h.Total = len(c.off); node != c.host {
		h.Node = node
	}
	return h
}

// guestsAreOff says that a host has rebooted without a record.
func guestsAreOff(host string, instances int) blocker {
	return blocker{
		Reason:  record.ReasonInstancesDown,
		Problem: fmt.Sprintf("%s has rebooted without a record. Instances that are off, and that no user has stopped: %d.", host, instances),
		Next:    "nova-evac does not start them.",
		Action: record.Steps("List them: nova-evac status --instances "+host,
			"Start each one: openstack server reboot --hard ID"),
	}
}
