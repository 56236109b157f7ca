package status

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// AcknowledgedNote is the name of the note that has Acknowledged. Older versions ignore it.
const AcknowledgedNote = "acknowledged"

// Acknowledged has the time up to which an operator has acknowledged a machine's failures, by the name in a Failure.
// That of record.AllHosts applies to every machine. Only warnings read it: no hold and no report does.
type Acknowledged map[string]time.Time

// ParseAcknowledged reads a result of Encode. It skips an entry that it cannot read, whose failures then warn.
func ParseAcknowledged(value string) Acknowledged {
	a := Acknowledged{}
	for entry := range strings.FieldsSeq(value) {
		host, text, _ := strings.Cut(entry, "=")
		if until, err := time.Parse(time.RFC3339, text); err == nil {
			a[host] = until
		}
	}
	return a
}

// Encode returns the note's value, such as "*=2026-03-01T03:00:00Z compute-1=2026-03-01T09:00:00Z".
func (a Acknowledged) Encode() string {
	var entries []string
	for _, host := range slices.Sorted(maps.Keys(a)) {
		entries = append(entries, host+"="+a[host].UTC().Format(time.RFC3339))
	}
	return strings.Join(entries, " ")
}

// Covers reports whether a machine's failure at a time is acknowledged. Like the alert rule, it compares whole seconds.
func (a Acknowledged) Covers(host string, at time.Time) bool {
	return at.Unix() <= max(a[host].Unix(), a[record.AllHosts].Unix())
}

// Add acknowledges the failures of a machine, or of record.AllHosts, until a time. It never takes one back.
func (a Acknowledged) Add(host string, until time.Time) {
	if a.Covers(host, until) {
		return
	}
	if host == record.AllHosts {
		maps.DeleteFunc(a, func(_ string, earlier time.Time) bool { return !earlier.After(until) })
	}
	a[host] = until
}

// Except returns the failures that are not acknowledged.
func (f Failures) Except(a Acknowledged) Failures {
	open := Failures{}
	for host, times := range f {
		for _, at := range times {
			if !a.Covers(host, at) {
				open[host] = append(open[host], at)
			}
		}
	}
	return open
}
