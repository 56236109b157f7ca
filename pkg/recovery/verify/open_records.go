package verify

import (
	"context"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file finds the instances that have arrived although their evacuation's record is open. Nova changes an instance's
// host first, and may lose the write that follows. The record then stays pre-migrating until the old host returns.

// openRecordAge is how old a pre-migrating record is before its instance is looked for. Most rebuilds have ended by then.
const openRecordAge = 2 * RecheckInterval

// addOpenRecords adds those instances to a result of Tracker.arrivals. It lists the old host's instances at most once in
// RecheckInterval, and repeats any query that fails. Once an arrival has a result, preference keeps it.
func (t *Tracker) addOpenRecords(ctx context.Context, h *trackedHost, arrivals map[int]string) {
	now, known := t.Now(), slices.Collect(maps.Values(arrivals))
	var open []nova.Migration
	for _, m := range h.begun { // newest first
		isOld := novaTime(t.Nova, now).Sub(m.Created) >= openRecordAge
		if m.Status == nova.StatusPreMigrating && isOld && !slices.Contains(known, m.Instance) {
			open = append(open, m)
		}
		known = append(known, m.Instance)
	}
	if len(open) == 0 || now.Sub(h.sourceListedAt) < RecheckInterval {
		return
	}
	h.sourceListedAt = now
	remaining, err := timed(ctx, t.Nova.Servers, h.Source)
	if err != nil {
		return
	}
	for _, m := range open {
		if slices.ContainsFunc(remaining, func(s nova.Server) bool { return s.ID == m.Instance }) {
			continue
		}
		// A list may omit an instance.
		if server, err := timed(ctx, t.Nova.Server, m.Instance); err == nil && server.Host == m.Dest {
			arrivals[m.ID] = m.Instance
		}
	}
}
