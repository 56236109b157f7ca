package supervisor

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
)

// hostMemory is the per-host state that the watch keeps between polls. It is local to this process and lost on restart.
type hostMemory struct {
	tried lifecycle.Attempts
	// recordedOnAt is lifecycle.State.RecordedOnAt for the fencing recordedOnAfter.
	recordedOnAt    time.Time
	recordedOnAfter facts.Fencing
	// stranded is the result of QueryStranded as of strandedCheckedAt, after the evacuation under strandedClaim.
	stranded          lifecycle.Result
	strandedCheckedAt time.Time
	strandedClaim     string
	// nextStranded is nil unless renewStranded is at work.
	nextStranded chan evacuate.Stranded
	// since is when each query first ran, provided that every poll since has run it too; see pendingFor.
	since map[lifecycle.Query]time.Time
	// down is the result of QueryDownInstances as of downCheckedAt.
	down          lifecycle.Result
	downCheckedAt time.Time
	// startableKey has the IDs and update times of the instances that could be started then, and triedKey those of the last
	// attempt. If they are equal, another attempt would change nothing.
	startableKey, triedKey string
	// restartID is the request for a restart of nova-compute that pendingForRestart has timed last.
	restartID string
	// settled has the instances on other hosts that have needed no remedy since the record's update at settledAsOf. A
	// record may be kept for months, and they are not read again every minute.
	settled     map[string]bool
	settledAsOf time.Time
	// resting is the record with which the last poll has found the host at rest, at restsSince. Otherwise it is zero.
	resting    record.Record
	restsSince time.Time
	// followed is the ID of the newest third-party evacuation for which the record was reopened.
	followed int
	// queueEmptyAt is the host's newest evacuation at the time its queue was last found free of users' RPC messages.
	queueEmptyAt nova.Migration
}

// noteRecordedOn returns since when r has had its host as on. Later writes of the record do not move that time.
func (m *hostMemory) noteRecordedOn(r record.Record) time.Time {
	switch {
	case r.Power == record.PowerOff:
		m.recordedOnAt, m.recordedOnAfter = time.Time{}, facts.Fencing{}
	case m.recordedOnAfter != facts.FencingOf(r):
		m.recordedOnAt, m.recordedOnAfter = r.Updated, facts.FencingOf(r)
	}
	return m.recordedOnAt
}

// pendingFor returns for how long every poll has run q. Decide issues some queries only while a condition holds, so for
// these it is how long the condition has held continuously.
func (m *hostMemory) pendingFor(q lifecycle.Query, now time.Time) time.Duration {
	if m.since[q].IsZero() {
		m.since[q] = now
	}
	return now.Sub(m.since[q])
}

// pendingForRestart is pendingFor that starts over with each request for a restart of nova-compute. One may be made and
// executed between two polls.
func (m *hostMemory) pendingForRestart(q lifecycle.Query, r record.Record, now time.Time) time.Duration {
	if m.restartID != r.RestartID() {
		m.restartID = r.RestartID()
		delete(m.since, q)
	}
	return m.pendingFor(q, now)
}
