package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// lookupResult is what Nova and the records contain about a host that an operator has named.
type lookupResult struct {
	directory hostname.Directory
	// match is the host in Nova that the name resolves to.
	match hostname.Match
	// record is the host's record, or nil. If the name resolves to no unique host in Nova, it is the record of that
	// name.
	record *record.Stored
	// others are duplicate records of the host; see precedingRecord in package supervisor.
	others []record.Stored
	// unresolved is another record that is held because its name is unresolved, and that may belong to this host. It is
	// nil if there is none.
	unresolved *record.Stored
}

// inventory is one reading of Nova's services and of the records. A command for many hosts looks them all up in it.
type inventory struct {
	directory hostname.Directory
	records   []record.Stored
	byHost    map[string][]record.Stored
}

func takeInventory(ctx context.Context, n evacuate.Nova, records store.Records, domain string) (inventory, error) {
	services, err := n.Services(ctx)
	if err != nil {
		return inventory{}, err
	}
	all, err := records.Query(ctx)
	if err != nil {
		return inventory{}, err
	}
	directory := hostname.NewDirectory(services, domain, history.ClockOf(n.Skew()))
	return inventory{directory, all, directory.ByHost(all)}, nil
}

// find looks a host up by any of its names.
func (in inventory) find(name string) (lookupResult, error) {
	f, all := lookupResult{directory: in.directory}, in.records
	f.match = f.directory.Named(name)
	named := hostname.Recorded(all, name)
	if f.match.State == hostname.Unknown && len(named) == 1 && hostname.Of(named[0].Record).Is(name) {
		// Only the record has this name, which may be the node's.
		if m := f.directory.Of(named[0].Record); m.State == hostname.Unique {
			f.match = m
		}
	}
	inNova := f.match.State == hostname.Unique
	if inNova {
		if hostRecords := in.byHost[f.match.Service.Host]; len(hostRecords) > 0 {
			first := max(slices.IndexFunc(hostRecords, func(r record.Stored) bool { return r.Owner != "" }), 0)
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
	named = slices.DeleteFunc(named, func(r record.Stored) bool {
		return f.directory.Of(r.Record).State == hostname.Unique || inNova && r.Host != name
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
func (f lookupResult) mayBe(r record.Stored, name string) bool {
	if r.Err != nil || r.Hold != record.HeldByName || !r.Unfinished() || r.Owner != "" {
		return false
	}
	m := f.directory.Of(r.Record)
	matches := slices.Contains(m.Names(), f.match.Service.Host) || hostname.Of(r.Record).Matches(name)
	return m.State != hostname.Unique && matches
}

// Host is a host that an operator has named.
type Host struct {
	// Name is the name that the operator gave.
	Name string
	// Record counts only if Recorded is true.
	Record   record.Stored
	Recorded bool
	// Service is the host's nova-compute. It is zero if the host has a record but no unique match in Nova.
	Service nova.Service
	// duplicates are the host's other records.
	duplicates []record.Stored
}

// records returns all records of the host.
func (h Host) records() []record.Stored {
	if !h.Recorded {
		return nil
	}
	return append([]record.Stored{h.Record}, h.duplicates...)
}

// AwaitsPurge reports whether a record of the host asks an operator to purge its RPC queues.
func (h Host) AwaitsPurge() bool {
	return slices.ContainsFunc(h.records(), func(r record.Stored) bool { return r.PurgeDue })
}

// StatusText returns what an operator has to read before admit or forget: the host's status, and each request for a
// purge.
func (h Host) StatusText() string {
	var texts []string
	for n, r := range h.records() {
		if n == 0 || r.PurgeDue {
			texts = append(texts, record.Lines(r.TextForAdmit(cmp.Or(h.Service.Host, r.Host)))...)
		}
	}
	return record.Steps(texts...)
}

// Find looks hosts up, and returns them in the same order. A missing record is not an error.
func (o Commands) Find(ctx context.Context, names ...string) ([]Host, error) {
	in, err := takeInventory(ctx, o.Nova, o.Records, o.Domain)
	if err != nil {
		return nil, err
	}
	hosts := make([]Host, len(names))
	for n, name := range names {
		f, err := in.find(name)
		if err != nil {
			return nil, err
		}
		if hosts[n], err = f.host(name); err != nil {
			return nil, err
		}
	}
	return hosts, nil
}

// host returns the host that was looked up as name.
func (f lookupResult) host(name string) (h Host, err error) {
	h = Host{Name: name, duplicates: f.others}
	if f.record != nil {
		h.Record, h.Recorded = *f.record, true
	}
	h.Service, err = f.service(name)
	return h, err
}

// service returns the nova-compute service of the host that was looked up as name. It returns the zero value if the
// host's record matches no unique host in Nova.
func (f lookupResult) service(name string) (nova.Service, error) {
	switch {
	case f.record == nil && f.unresolved != nil:
		return nova.Service{}, unresolvedRecordError(name, f.unresolved.Host)
	case f.record == nil:
		return f.match.Service, f.match.ArgumentErr()
	case f.match.State == hostname.Unique && f.directory.Of(f.record.Record).State == hostname.Unique:
		return f.match.Service, nil
	}
	return nova.Service{}, nil
}

// unresolvedRecordError returns the error for a held record, named recorded, that may or may not belong to host.
func unresolvedRecordError(host, recorded string) error {
	return fmt.Errorf("host %s: it is not known yet whether the record of %s belongs to this host; 'nova-evac "+
		"status' shows why. To select that record, use the name %[2]s", host, recorded)
}
