package operator

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// lookupResult is what Nova and the records contain about a host that an operator has named.
type lookupResult struct {
	cloud hostname.Directory
	// match is the host in Nova that the name resolves to.
	match hostname.Match
	// record is the host's record, or nil. If the name resolves to no unique host in Nova, it is the record of that
	// name.
	record *cib.Stored
	// others are duplicate records of the host; see precedingRecord in package supervisor.
	others []cib.Stored
	// unresolved is another record that is held because its name is unresolved, and that may belong to this host. It is
	// nil if there is none.
	unresolved *cib.Stored
}

// findHost looks a host up by any of its names.
func findHost(ctx context.Context, n evacuate.Nova, records cib.Records, name, domain string) (f lookupResult, err error) {
	services, err := n.Services(ctx)
	if err != nil {
		return f, err
	}
	all, err := records.Query(ctx)
	if err != nil {
		return f, err
	}
	f.cloud = hostname.NewDirectory(services, domain, history.ClockOf(n.Skew()))
	f.match = f.cloud.Named(name)
	named := hostname.Recorded(all, name)
	if f.match.State == hostname.Unknown && len(named) == 1 && hostname.Of(named[0].Record).Is(name) {
		// Only the record has this name, which may be the node's.
		if m := f.cloud.Of(named[0].Record); m.State == hostname.Unique {
			f.match = m
		}
	}
	inNova := f.match.State == hostname.Unique
	if inNova {
		if hostRecords := f.cloud.ByHost(all)[f.match.Service.Host]; len(hostRecords) > 0 {
			first := max(slices.IndexFunc(hostRecords, func(r cib.Stored) bool { return r.Owner != "" }), 0)
			f.record, f.others = &hostRecords[first], slices.Concat(hostRecords[:first], hostRecords[first+1:])
		}
		for _, r := range all {
			if r.Host != name && f.mayBe(r, name) {
				f.unresolved = &r
			}
		}
	}
	if f.record != nil {
		return f, nil
	}
	named = slices.DeleteFunc(named, func(r cib.Stored) bool {
		return f.cloud.Of(r.Record).State == hostname.Unique || inNova && r.Host != name
	})
	if len(named) > 1 {
		return f, ambiguousNameError(name, named)
	}
	if len(named) == 1 {
		f.record = &named[0]
	}
	return f, nil
}

// mayBe reports whether r is held because its name is unresolved, and may belong to the host that was looked up as
// name.
func (f lookupResult) mayBe(r cib.Stored, name string) bool {
	if r.Err != nil || r.Hold != record.HeldByName || !r.Unfinished() || r.Owner != "" {
		return false
	}
	m := f.cloud.Of(r.Record)
	matches := slices.Contains(m.Names(), f.match.Service.Host) || hostname.Of(r.Record).Matches(name)
	return m.State != hostname.Unique && matches
}
