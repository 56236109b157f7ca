package hostmonitor

import (
	"context"
	"maps"
	"reflect"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks/finder"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file keeps Facts.Disks. That may take a list of every host's instances, so no poll waits for it.

const (
	// marksInterval is how often the monitors' marks are judged.
	marksInterval = 15 * time.Second
	// disksInterval is how long a new instance or declaration may go unnoticed.
	disksInterval = 2 * time.Minute
)

// WatchDisks looks for the hosts whose disks would keep instances from being evacuated, until ctx ends. It needs Run.
func (m *Monitor) WatchDisks(ctx context.Context) {
	if m.AwaitFirstPoll(ctx) != nil {
		return
	}
	var failures loop.FailureLog
	var queriedAt time.Time
	for range loop.Every(ctx, marksInterval, loop.Immediately) {
		a := m.Account()
		if a.Census.NovaUnavailable {
			continue
		}
		r := finder.Request{OnlyMarks: m.Now().Sub(queriedAt) < disksInterval}
		if !r.OnlyMarks {
			queriedAt = m.Now()
		}
		if err := m.findDisks(ctx, a.Hosts, r); ctx.Err() == nil && (err != nil || !r.OnlyMarks) {
			failures.Observe(err, m.Log, "look for instances with local disks")
		}
	}
}

// findDisks completes the request, renews the findings, and starts a poll if they have changed.
func (m *Monitor) findDisks(ctx context.Context, hosts []HostState, r finder.Request) error {
	r.Reports = m.Marks(ctx, hosts, r.IsFinal)
	m.mu.Lock()
	r.Services = m.listing.services
	m.mu.Unlock()
	if len(r.Services) == 0 { // Nova has just failed
		return nil
	}
	r.Unsettled = map[string]bool{}
	for _, h := range hosts {
		if h.Service.Host != "" && !h.Service.Partial {
			r.Hosts, r.Unsettled[h.Service.Host] = append(r.Hosts, h.Service), !h.Connected || !h.Service.Up
		}
	}
	found, err := m.FindDisks(ctx, r)
	before := m.disks.Swap(&found)
	hasNewVerdict := !maps.Equal(before.Troubles, found.Troubles) || !maps.Equal(before.IsJudged, found.IsJudged)
	if hasNewVerdict || !reflect.DeepEqual(before.Groups, found.Groups) {
		m.OnChange()
	}
	return err
}

// HasJudgedDisks reports whether the account has all that is wrong with the hosts' disks.
func (m *Monitor) HasJudgedDisks() bool { return m.Account().hasJudgedDisks(*m.disks.Load()) }

// hasJudgedDisks compares the latest findings with those of the poll. Only a change of the troubles starts a poll.
func (a Account) hasJudgedDisks(latest finder.Findings) bool {
	return latest.IsComplete && (a.disks.IsComplete || maps.Equal(a.disks.Troubles, latest.Troubles))
}

// diskConditions has the condition for each kind of trouble.
var diskConditions = map[disks.TroubleKind]condition{
	disks.Departed:     storageLost,
	disks.Blinded:      cannotLook,
	disks.Contradicted: disksNotShared,
	disks.Unreachable:  disksUnreachable,
	disks.NotChosen:    disksNotChosen,
	disks.Blind:        cannotLook,
}

func (c condition) isAboutDisks() bool { return c >= disksNotChosen && c <= cannotLook }

// hasDiskTrouble reports whether the host is named for its disks.
func (h host) hasDiskTrouble() bool { return h.disks.Kind != 0 && h.isJudgedByDisks() }

// isJudgedByDisks is false during a maintenance or a drain, which has its own entry.
func (h host) isJudgedByDisks() bool {
	return !h.disarmed && h.nova.Service.WhyDisabled() != nova.ForDrain
}

// diskMessage returns the message about the host's disks. named are all hosts in its condition.
func (h host) diskMessage(named []host) record.Message {
	alike := lists.Filter(named, func(other host) bool { return other.disks == h.disks })
	return h.disks.Message(subjectOf(alike, h).String())
}
