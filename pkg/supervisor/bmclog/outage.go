package bmclog

import (
	"cmp"
	"encoding/hex"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// lookback is how long before its fencing an entry belongs to a failure. A silent host may keep its power for
// timing.GoneTime, and the signs of a fault precede the silence.
const lookback = timing.GoneTime + 5*time.Minute

// stage is how far a failed host has come. Its log is read once in each stage.
type stage int

const (
	hasFailed stage = iota + 1
	// isSlowToBoot: it has been on for longer than a boot takes. Its firmware may have logged why.
	isSlowToBoot
	// hasRun: its nova-compute has run, or its record is gone.
	hasRun
)

// outage is one fencing or boot of a failed host, and what its BMC has logged.
type outage struct {
	record   record.Record
	novaName string
	// from is the time of the earliest entry that belongs to the outage.
	from time.Time
	log  status.BMCLog
	// lastReading is nil until this process has read the log.
	lastReading *bmc.Log

	stage stage
	// enteredAt is when the stage began, and onSince when the host was first seen powered on.
	enteredAt, onSince time.Time
	// due is the time of the next reading, if attemptsLeft is not 0.
	due          time.Time
	attemptsLeft int
}

// newOutage returns the outage of a record. last is the host's previous one, or nil.
func newOutage(r record.Record, last *outage) *outage {
	o := &outage{record: r, novaName: r.Host, from: r.Since.Add(-lookback)}
	if r.IsReboot() { // such a record follows the boot, however long that has taken
		o.from = timing.Earlier(o.from, r.Outage.From)
	}
	switch {
	case last == nil:
	case last.stage == hasRun: // the last failure's entries do not explain this one
		o.from = timing.Later(o.from, last.enteredAt)
	case last.record.ID == r.ID: // the host was fenced again before it was back
		o.from, o.log, o.lastReading = last.from, last.log, last.lastReading
	}
	return o
}

func (o *outage) isOf(r record.Record) bool { return o.record.ID == r.ID && o.record.Gen == r.Gen }

// follow notes the present state of the outage's record, and returns its stage.
func (o *outage) follow(r record.Record, now time.Time) stage {
	o.record = r
	if r.Power != record.PowerOff && o.onSince.IsZero() {
		o.onSince = now
	}
	switch {
	case r.IsKnownToRun():
		return hasRun
	case r.Power != record.PowerOff && now.Sub(o.onSince) >= timing.NormalBoot:
		return isSlowToBoot
	}
	return hasFailed
}

// enter plans a reading at due, if the stage is another one.
func (o *outage) enter(s stage, now, due time.Time) {
	if s != o.stage {
		o.stage, o.enteredAt, o.due, o.attemptsLeft = s, now, due, maxAttempts
	}
}

// isDue reports whether the log is to be read now. A power-on needs a session of the BMC, and goes first.
func (o *outage) isDue(now time.Time) bool {
	isBeingPoweredOn := o.stage == hasFailed && o.record.Phase == record.Evacuated && o.record.Owner != ""
	return o.attemptsLeft > 0 && !now.Before(o.due) && !isBeingPoweredOn
}

// add adds a reading that began at a time, and reports whether the outage has gained an entry.
func (o *outage) add(log bmc.Log, at time.Time) (hasNewEntries bool) {
	isKnown := func(e status.BMCEntry) bool {
		return slices.ContainsFunc(o.log.Entries, func(known status.BMCEntry) bool { return known.Record == e.Record })
	}
	entries := slices.Clone(o.log.Entries)
	for _, e := range slices.Backward(o.unseen(log, at)) {
		entry := status.BMCEntry{Record: hex.EncodeToString(e.Record[:]), Text: e.String(), IsFatal: e.IsFatal()}
		if e.HasAge && !o.isOlder(e, at) { // an unseen entry looks older only if the BMC's clock was set since
			entry.Time = at.Add(-e.Age).UTC().Round(time.Second)
		}
		if !isKnown(entry) {
			entries = append(entries, entry)
		}
	}
	entries = mostTelling(entries, o.record.Since)
	hasNewEntries = slices.ContainsFunc(entries, func(e status.BMCEntry) bool { return !isKnown(e) })
	o.log = status.BMCLog{State: status.BMCRead, ReadAt: at.UTC(), IsFull: log.IsFull, Entries: entries}
	o.lastReading = &log
	return hasNewEntries
}

// unseen returns the entries that were logged since the last reading, newest first. Their order shows that better than
// their age, because firmware sets the BMC's clock at a boot. Without such a reading, or after the log was cleared, it
// returns those that follow the newest entry from before the outage.
func (o *outage) unseen(log bmc.Log, at time.Time) []bmc.Entry {
	end := -1
	switch last := o.lastReading; {
	case last == nil:
	case len(last.Entries) == 0:
		return log.Entries
	default:
		end = slices.IndexFunc(log.Entries, func(e bmc.Entry) bool { return e.Record == last.Entries[0].Record })
	}
	if end < 0 {
		end = slices.IndexFunc(log.Entries, func(e bmc.Entry) bool { return o.isOlder(e, at) })
	}
	if end < 0 {
		return log.Entries
	}
	return log.Entries[:end]
}

// isOlder reports whether an entry that was read at a time dates from before the outage.
func (o *outage) isOlder(e bmc.Entry, at time.Time) bool { return e.HasAge && e.Age > at.Sub(o.from) }

// mostTelling returns status.MaxBMCEntries of the entries, in their order: the fatal ones, then those nearest to the
// fencing, then the newest of those without a time.
func mostTelling(entries []status.BMCEntry, fenced time.Time) []status.BMCEntry {
	distance := func(e status.BMCEntry) time.Duration {
		switch {
		case e.Time.IsZero() && e.IsFatal:
			return -1
		case e.Time.IsZero():
			return math.MaxInt64
		case e.IsFatal:
			return -2
		}
		return e.Time.Sub(fenced).Abs()
	}
	for len(entries) > status.MaxBMCEntries {
		least := slices.MaxFunc(entries, func(a, b status.BMCEntry) int { return cmp.Compare(distance(a), distance(b)) })
		n := slices.Index(entries, least)
		entries = slices.Delete(entries, n, n+1)
	}
	return entries
}
