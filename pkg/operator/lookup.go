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

// found is what Nova and the records say of a host that an operator has named.
type found struct {
	cloud hostname.Directory
	// match says which host in Nova has the name.
	match hostname.Match
	// record is the host's record. If Nova does not tell which host is meant, it is the record with the
	// name. nil: there is none.
	record *cib.Stored
	// others are further records of the host: see the supervisor's otherFirst.
	others []cib.Stored
	// unclear is another record, which is held because nobody knows which host it is about. It may be about
	// this one. nil: there is none.
	unclear *cib.Stored
}

// findHost finds a host by any of its names.
func findHost(ctx context.Context, n evacuate.Nova, records cib.Records, name, domain string) (f found, err error) {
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
		// Only the record knows the name: it may be the node's.
		if m := f.cloud.Of(named[0].Record); m.State == hostname.Unique {
			f.match = m
		}
	}
	inNova := f.match.State == hostname.Unique
	if inNova {
		if of := f.cloud.ByHost(all)[f.match.Service.Host]; len(of) > 0 {
			first := max(slices.IndexFunc(of, func(r cib.Stored) bool { return r.Owner != "" }), 0)
			f.record, f.others = &of[first], slices.Concat(of[:first], of[first+1:])
		}
		for _, r := range all {
			if r.Host != name && f.mayBe(r, name) {
				f.unclear = &r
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
		return f, severalMeant(name, named)
	}
	if len(named) == 1 {
		f.record = &named[0]
	}
	return f, nil
}

// mayBe returns whether a record is held because nobody knows which host it is about, and may be about the host
// that was found under name.
func (f found) mayBe(r cib.Stored, name string) bool {
	if r.Err != nil || r.Hold != record.HeldByName || !r.Unfinished() || r.Owner != "" {
		return false
	}
	m := f.cloud.Of(r.Record)
	fits := slices.Contains(m.Names(), f.match.Service.Host) || hostname.Of(r.Record).Matches(name)
	return m.State != hostname.Unique && fits
}
