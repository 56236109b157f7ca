package report

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// The texts of Report.Gaps. Each one continues the heading "Missing from this report:".
const (
	gapActions = "request IDs and errors, because Nova refused to list the instances' actions (%v). " +
		"Times are taken from Nova's migration records"
	gapLaunchTimes = "the exact start time of %d of the instances: Nova loses it when an instance is rebuilt or " +
		"deleted. The end of the evacuation is used instead, which may be seconds later"
	gapReturnTimes = "the recovery time of %d of the instances: Nova overwrote the migration's time when the host " +
		"restarted, and the launch time when the instance was rebuilt"
	gapRestartTimes = "the restart time of %d of the instances that waited for their host: Nova does not record it"
	gapJournal      = "owners, takeovers, holds, refused requests and the BMC's log: this machine has no journal of " +
		"this fencing. Each controller keeps its own, so try another one"
	gapUnobserved = "takeovers and holds %s: this machine's supervisor did not run all that time. Each controller " +
		"keeps its own journal, so try another one"
	gapDeparted = "any instance that was deleted since, or that waited for the host and has left it: only the " +
		"journal of %s has those"
	gapEarlierFencing   = "the instances that were back before generation %d (--gen %d shows the previous one)"
	gapOlderEvacuations = "evacuations that began more than %v before these: they appear to belong to another fencing"
	gapEverything       = "the fencing and everything after it: neither this machine nor Nova has any data"
	gapFencingTime      = "the time of the fencing: the host's record is gone, and neither the local journal nor the " +
		"cluster's fencing history has it. Times count from the first evacuation, at %s"
	gapExactFencingTime = "the exact time of the fencing: the clock of %s differs from this machine's, which saw the " +
		"record up to a second later"
	gapClockSkew = "the clock skew between Nova and %s, which recorded the fencing"
	gapHistory   = "the cluster's fencing history: %v"
	gapFailure   = "the time of the host's failure: %v"
	gapNames     = "the names of the projects: %v"
	gapUnknown   = "the outages of %s: the name matches no unique host in Nova"
	gapShort     = "any outage%s in which no instance was evacuated: this machine's journal %s"
	gapMissed    = "any outage in which no instance was evacuated, and the exact downtimes of others, %s: %s not " +
		"watching the cluster. Add another controller's history with --merge"
	gapUnreadable = "a part of the history: %v"
	gapWithheld   = "some details, which may include instances that were deleted since. The report without --project " +
		"lists them"
)

// earlierFencingGap returns the gap that each generation but the first has.
func (r Report) earlierFencingGap() string { return fmt.Sprintf(gapEarlierFencing, r.Gen, r.Gen-1) }

// journalGaps returns what the journal lacks of the fencing.
func (b *builder) journalGaps() (gaps []string) {
	if len(b.Fencing.Events) == 0 {
		return []string{gapJournal}
	}
	if period := b.unobserved(); period != "" {
		gaps = append(gaps, fmt.Sprintf(gapUnobserved, period))
	}
	var owners []string
	for _, e := range b.Fencing.Events {
		if e.Name == event.Claimed && !slices.Contains(owners, e.Owner) {
			owners = append(owners, e.Owner)
		}
	}
	isOthers := len(b.journal) == 0 && len(owners) > 0 && !slices.ContainsFunc(owners, b.Fencing.isHere)
	if isOthers && b.Fencing.Record == nil && b.Fencing.Reboot.IsZero() {
		gaps = append(gaps, fmt.Sprintf(gapDeparted, hostname.Few(owners)))
	}
	return gaps
}

// maxJournalDelay is how long a running supervisor may take to journal a change of a record.
const maxJournalDelay = time.Minute

// unobserved describes the time of the evacuation in which this machine's supervisor was not running, or returns "".
func (b *builder) unobserved() string {
	f, last := b.Fencing, ""
	for _, e := range f.Events {
		at, hasEnded := clockTime(b.toNovaClock(e.Time)), e.Name == event.Evacuated || e.Name == event.Returning
		switch {
		case e.Preexisting && e.Name == event.Fenced && last != "":
			return "between " + last + " and " + at
		case e.Preexisting && hasEnded && e.Reboot.IsZero():
			return "before " + at
		case hasEnded, e.Name == event.RecordDeleted:
			return ""
		}
		last = at
	}
	hasMissedEnd := f.Record == nil && !f.isContinued
	if f.Record != nil {
		hasMissedEnd = !f.Record.Unfinished() && b.Now.Sub(f.Record.Updated) > maxJournalDelay
	}
	if !hasMissedEnd {
		return ""
	}
	return "after " + last
}
