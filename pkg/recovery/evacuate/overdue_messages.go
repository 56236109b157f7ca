package evacuate

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file tells the operator about rebuilds that Nova has shown for too long. No timeout proves that a rebuild's thread
// is dead, so nova-evac retries none. The monitors show whether its user is waiting.

// overdueInstances returns the overdue instances with this value of NotBegun.
func overdueInstances(plan Plan, notBegun bool) []Verdict {
	return lists.Without(plan.Instances, func(i Verdict) bool {
		return !i.Overdue || i.NotBegun != notBegun
	})
}

// namesAndDests returns the names of some instances, and their known destinations.
func namesAndDests(instances []Verdict) (names, dests []string) {
	for _, i := range instances {
		names, dests = append(names, displayName(i)), append(dests, i.Dest)
	}
	slices.Sort(dests)
	return names, slices.DeleteFunc(slices.Compact(dests), func(dest string) bool { return dest == "" })
}

// overdueMessage lists overdue rebuilds that destinations have begun, and says what to check there. It returns the zero
// Message if there is none.
func overdueMessage(instances []Verdict, plan Plan, s Situation) record.Message {
	if len(instances) == 0 {
		return record.Message{}
	}
	var running, missing []string
	for _, i := range instances {
		report := s.History.GuestReports.Of(i.Dest)
		switch domain, isDefined := report.Domains[i.ID]; {
		case report.IsCurrent && domain.Runs():
			running = append(running, displayName(i))
		case report.IsCurrent && !isDefined:
			missing = append(missing, displayName(i))
		}
	}
	next, retry := "", "To retry only those that are dead"
	if len(missing) > 0 {
		next += fmt.Sprintf("Down, without a guest: %s. ", s.few(missing))
	}
	if len(running) > 0 {
		next += fmt.Sprintf("Running, and perhaps in use: %s. ", s.few(running))
		retry += ", which restarts their guests"
	}
	names, dests := namesAndDests(instances)
	return withDownDestination(record.Message{
		Reason: record.ReasonRebuildOverdue,
		Problem: fmt.Sprintf("%s taken more than %d minutes: %s.",
			screen.Plural(len(names), "rebuild has", "rebuilds have"), int(plan.OverdueAfter.Minutes()), s.few(names)),
		Next: next + "Nova cannot distinguish a slow rebuild from a dead one, so nova-evac waits.",
		Action: record.Steps(
			fmt.Sprintf("Check that nova-conductor works, and whether nova-compute on %s still logs progress for them.",
				cmp.Or(hostname.Few(dests), "the other hosts")),
			fmt.Sprintf("%s: nova-evac retry %s [ID...]", retry, s.History.Host)),
	}, dests, s)
}

// withDownDestination replaces the advice for overdue instances if one of their destinations is down, and not fenced.
func withDownDestination(m record.Message, dests []string, s Situation) record.Message {
	for _, dest := range slices.DeleteFunc(dests, s.isAwaited) {
		if service, known := s.History.ServiceOf(dest); known && !service.Up && !service.ForcedDown {
			m.Next, m.Action = "nova-compute is not running on "+dest+".",
				fmt.Sprintf("Start it, or power %s off: nova-evac host --fence %[1]s", dest)
			break
		}
	}
	return m
}
