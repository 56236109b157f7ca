package status

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// unstableAfter is the number of evacuations within flapping_time from which a host is reported. Two may be one fault
// and a failed repair.
const unstableAfter = 3

// Failures holds when each host was evacuated, oldest first, by its name in Nova. The times are on Nova's clock.
type Failures map[string][]time.Time

// Among returns the failures of a census's hosts, since several clusters may share one Nova. Without a census, it
// returns all.
func (f Failures) Among(census *Census) Failures {
	own := maps.Clone(f)
	if census != nil {
		maps.DeleteFunc(own, func(host string, _ []time.Time) bool { return !slices.Contains(census.Names, host) })
	}
	return own
}

// UnstableHosts returns an entry for each host that has failed repeatedly within a period before now, by Nova's clock.
func (f Failures) UnstableHosts(now time.Time, within time.Duration) (entries []Host) {
	for _, host := range slices.Sorted(maps.Keys(f)) {
		recent := lists.Without(f[host], func(at time.Time) bool { return now.Sub(at) > within })
		if len(recent) < unstableAfter {
			continue
		}
		last := recent[len(recent)-1]
		entry := Host{Host: host, Phase: Unprotected, Cause: Unstable, Since: recent[0], Updated: last}
		entry = entry.WithStatus(record.Join(record.Message{
			Reason: record.ReasonUnprotected,
			Problem: fmt.Sprintf("%s keeps failing: it was evacuated %d times within %s, last at %s.",
				host, len(recent), record.FormatDuration(within), record.FormatTime(last)),
			Next:   "Whenever it is in service, it gets new instances.",
			Action: "Check its hardware. To empty it for a repair: nova-evac maintenance --migrate --reason repair " + host,
		}))
		entry.Urgency = record.Deferred
		entries = append(entries, entry)
	}
	return entries
}

// IsOnlyUnstable reports whether the host is listed for nothing but its repeated failures.
func (h Host) IsOnlyUnstable() bool { return h.Phase == Unprotected && h.Cause == Unstable }

// RepeatedFailures returns the warning that the host keeps failing, whatever it is listed for, or "".
func (h Host) RepeatedFailures() string {
	if h.IsOnlyUnstable() {
		return h.WaitingFor
	}
	return h.Unstable
}

// unstable adds the hosts that keep failing. A host that is already listed keeps its entry, and gets the warning.
func (s Sources) unstable(hosts []Host) []Host {
	for _, k := range s.knownThat(Host.IsOnlyUnstable) {
		n := slices.IndexFunc(hosts, func(h Host) bool { return len(Named([]Host{h}, k.Host)) > 0 })
		if n < 0 {
			hosts = append(hosts, k)
			continue
		}
		hosts[n].Unstable = k.WaitingFor
	}
	return hosts
}
