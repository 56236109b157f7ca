package verify

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// A request that was retried as lost may still arrive, long after its instance was found working. It then puts the
// instance in error, or starts a second guest. A final result is never reopened, because supervisors could not merge
// that. But such an instance has a second evacuation record, and a new result under that one replaces the old.

// retriedInstances returns the records of the instances that had a request from source retried as lost.
func retriedInstances(evacuations []nova.Migration, source string) map[string][]nova.Migration {
	records := map[string][]nova.Migration{}
	for _, m := range evacuations {
		if m.Source == source {
			records[m.Instance] = append(records[m.Instance], m)
		}
	}
	retried := map[string][]nova.Migration{}
	for instance, own := range records {
		if history.WasRetriedAsLost(own) {
			retried[instance] = own
		}
	}
	return retried
}

// ExpectsLateRequests reports whether a host has to be polled although none of its results is open.
func (t *Tracker) ExpectsLateRequests(host string) bool {
	return t.hosts[host] != nil && len(t.hosts[host].retried) > 0
}

// checkRetried looks at a host's retried instances every RecheckInterval. It does so at each poll while one has an open
// result, which a copy of the request would otherwise close by its success. The next check repeats a query that fails.
func (t *Tracker) checkRetried(ctx context.Context, h *trackedHost) {
	isDue := t.Now().Sub(h.retriedCheckedAt) >= RecheckInterval-PollInterval
	if isDue {
		h.retriedCheckedAt = t.Now()
	}
	isOpen := func(m nova.Migration) bool {
		r, _ := h.Find(m.ID)
		return r.State.Open()
	}
	for _, id := range slices.Sorted(maps.Keys(h.retried)) {
		if !isDue && !slices.ContainsFunc(h.retried[id], isOpen) {
			continue
		}
		server, err := timed(ctx, t.Nova.Server, id)
		if nova.IsUnreachable(err) {
			return
		}
		if err != nil || server.Partial || strings.EqualFold(server.Host, h.Source) { // its evacuation reports that one
			continue
		}
		r := Result{State: Starting, Instance: id, Name: server.Name, Host: server.Host, Project: server.Project}
		operations, _ := timed(ctx, t.Nova.Operations, id)
		if others := history.SecondGuests(server.Host, sinceFirst(h.retried[id], operations)); len(others) > 0 {
			r.State, r.Cause, r.Subject = NeedsLook, SecondGuest, strings.Join(others, " and ")
		}
		if r.State == NeedsLook || server.VMState == "error" {
			h.reopen(r)
		}
	}
}

// sinceFirst drops the operations from before the first of some evacuations: they belong to earlier failures.
func sinceFirst(evacuations []nova.Migration, operations []nova.Operation) []nova.Operation {
	first := slices.MinFunc(evacuations, func(a, b nova.Migration) int { return a.Created.Compare(b.Created) })
	// An action begins before its record is created, by as long as nova-api takes.
	since := first.Created.Add(-timing.RPCResponseTimeout)
	return lists.Without(operations, func(o nova.Operation) bool { return o.Started.Before(since) })
}

// reopen makes r the open result of its instance, unless an operator has dismissed one.
func (h *trackedHost) reopen(r Result) {
	var replaced []Result
	spare := 0
	for _, m := range h.retried[r.Instance] {
		switch old, known := h.Find(m.ID); {
		case !known:
			spare = max(spare, m.ID)
		case old.Cause == Dismissed, old.State.Open() && r.State == Starting:
			return
		case old.State.Open():
			r.Evacuation = m.ID
		default:
			old.State, old.Cause = Exempt, Gone
			replaced = append(replaced, old)
		}
	}
	if r.Evacuation == 0 {
		r.Evacuation = spare
	}
	if r.Evacuation != 0 {
		h.Verification = h.with(append(replaced, r))
	}
}
