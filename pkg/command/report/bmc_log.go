package report

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// bmcLog returns the journal's log of the BMC with its times on Nova's clock, or nil if the journal has none.
func (b *builder) bmcLog() *status.BMCLog {
	if b.Fencing.BMCLog == nil {
		return nil
	}
	convert := func(t time.Time) time.Time {
		if t.IsZero() {
			return t
		}
		return b.toNovaClock(t).Round(time.Second)
	}
	log := *b.Fencing.BMCLog
	log.ReadAt, log.Entries = convert(log.ReadAt), slices.Clone(log.Entries)
	for n, e := range log.Entries {
		log.Entries[n].Time = convert(e.Time)
	}
	return &log
}

// bmcSummary says whether the BMC's log was read, and has entries. It returns "" if nobody has tried.
func (r Report) bmcSummary() string {
	log := r.BMCLog
	if log == nil {
		return ""
	}
	cause := " (" + record.Foreign(log.Error) + ")."
	var text string
	switch {
	case log.ReadAt.IsZero() && log.State == status.BMCUnsupported:
		return "The BMC's log was not read" + cause
	case log.ReadAt.IsZero():
		return "The BMC's log could not be read from this machine" + cause
	case len(log.Entries) == 0:
		text = "The BMC's log has no entry around the failure, as of " + clockTime(log.ReadAt) + "."
	default:
		text = "The BMC's log has these entries around the failure, as of " + clockTime(log.ReadAt) + "."
	}
	if log.IsFull {
		text += " It is full, and has dropped events."
	}
	if log.State != status.BMCRead {
		text += " A later reading has failed" + cause
	}
	return text
}

// bmcRows returns a row for each entry of the BMC's log: its time, how long after the outage's start, and its text.
func (r Report) bmcRows() (rows [][]string) {
	if r.BMCLog == nil {
		return nil
	}
	for _, e := range r.BMCLog.Entries {
		row := []string{unknown, unknown, sanitize(e.Text)}
		if !e.Time.IsZero() {
			row[0], row[1] = clockTime(e.Time), r.elapsed(e.Time)
		}
		if e.IsFatal {
			row[2] += ", fatal"
		}
		rows = append(rows, row)
	}
	return rows
}
