package supervisor

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

func (s *Supervisor) cloud(services []nova.Service) hostname.Directory {
	return hostname.NewDirectory(services, s.Domain, history.ClockOf(s.Nova.Skew()))
}

// snapshot is what Nova, the store and the cluster say at one look.
type snapshot struct {
	cloud   hostname.Directory
	records []cib.Stored
	byHost  map[string][]cib.Stored // the records by Nova's names of their hosts (see hostname.Directory.ByHost)
	view    cluster.View
	// fresh: the cluster was asked for this view a moment ago. Only then is a host powered on or let in.
	fresh bool
	// guard is what operators and the guard say, if they were asked.
	guard guardResult
}

// snapshot asks Nova, the store and the cluster at once. The view of the cluster may be as old as most.
func (s *Supervisor) snapshot(ctx context.Context, most time.Duration) (snapshot, error) {
	var services []nova.Service
	var n snapshot
	asking, now := errgroup.WithContext(ctx)
	asking.Go(func() (err error) { services, err = s.Nova.Services(now); return err })
	asking.Go(func() (err error) { n.records, err = s.Records.Query(now); return err })
	asking.Go(func() (err error) { n.view, err = s.view(now, most); return err })
	if err := asking.Wait(); err != nil {
		return snapshot{}, err
	}
	n.cloud = s.cloud(services)
	n.byHost = n.cloud.ByHost(n.records)
	return n, nil
}

// silent returns the enabled hosts, by their names in Nova, that Nova does not hear.
func (n snapshot) silent() []string {
	var hosts []string
	for _, s := range n.cloud.Services {
		if s.Enabled && !s.Up && !s.Partial {
			hosts = append(hosts, s.Host)
		}
	}
	slices.Sort(hosts)
	return hosts
}

// otherFirst returns another record of the same host which goes before r, if there is one. A host has two records if a
// fence hook of an older version did not find the first one. Only one of them is worked on at a time, and none while an
// operator holds the other.
func (n snapshot) otherFirst(r record.Record, host string) (cib.Stored, bool) {
	before := true
	for _, other := range n.byHost[host] {
		held := other.Unfinished() && other.Hold == record.HeldByOperator
		switch {
		case other.Host == r.Host:
			before = false
		case other.Err == nil && (before || held || other.Owner != ""):
			return other, true
		}
	}
	return cib.Stored{}, false
}

// nameConflict returns the reason, if any, why the host of a record cannot be evacuated under that record now.
func (s *Supervisor) nameConflict(ctx context.Context, r record.Record, n snapshot) (blocker, error) {
	m := n.cloud.Of(r)
	switch m.State {
	case hostname.Unknown:
		if node := n.cloud.Named(r.NodeName()); node.State == hostname.Unique {
			return hostUnknown(r.Host, []string{node.Service.Host}), nil
		}
		return hostUnknown(r.Host, n.silent()), nil
	case hostname.Ambiguous:
		return ambiguous(m), nil
	case hostname.Stale:
		return stale(m), nil
	}
	if other, first := n.otherFirst(r, m.Service.Host); first {
		return sameHost(r.Host, other.Host), nil
	}
	if !m.Silent || r.Gen > 1 {
		return blocker{}, nil
	}
	// Its service was silent long before the fencing. If Nova has no instances there, the host may have a new name.
	servers, err := s.Nova.Servers(ctx, m.Service.Host)
	if err != nil || len(servers) > 0 {
		return blocker{}, err
	}
	return hostEmpty(m), nil
}

// identify finds out which host in Nova is to be evacuated, and takes the host's ledger into use. It asks until Nova
// has answered. If the host cannot be evacuated under this record now, identify has the record held, and returns no
// ledger. Nothing has been sent by then.
func (e *evacuator) identify() (host string, ledger *evacuate.Ledger) {
	for range every(e.ctx, time.Second, immediately) {
		host, err := e.identifyNow()
		switch {
		case e.ctx.Err() != nil, err == nil && host == "":
			return "", nil
		case err != nil:
			e.setStatus(evacuate.ErrorMessage(err))
		default:
			if ledger = e.s.ledgers.take(host, e.s.Policy); ledger != nil {
				return host, ledger
			}
		}
	}
	return "", nil
}

// identifyNow asks once. The host is empty if the record is held now.
func (e *evacuator) identifyNow() (host string, err error) {
	// The records are read after the claim was written. So if two supervisors claim two records of one host, at
	// least one of them sees the other's claim.
	now, err := e.s.snapshot(e.ctx, busyPollInterval)
	if err != nil {
		return "", err
	}
	// A supervisor of an older version may have merged another record, with its doubt, into this one.
	e.follow(cib.Find(now.records, e.host))
	if e.ctx.Err() != nil {
		return "", e.ctx.Err()
	}
	r := e.stored().Record
	because, err := e.s.nameConflict(e.ctx, r, now)
	if err != nil {
		return "", err
	}
	if !because.IsZero() {
		return "", e.hold(record.HeldByName, because)
	}
	host = now.cloud.Of(r).Service.Host
	e.mu.Lock()
	defer e.mu.Unlock()
	e.others = map[string]record.PowerSeen{}
	for _, other := range now.byHost[host] {
		e.unconfirmed = e.unconfirmed || other.Unconfirmed
		e.others[other.Host] = other.Power
	}
	return host, nil
}

// mergeDuplicates takes in that another record of the host says that the host is on, and did not say so when the work
// began. A fence hook of an older version notes that in one record only.
func (e *evacuator) mergeDuplicates(cloud hostname.Directory, host string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, r := range cloud.ByHost(e.s.cache.all())[host] {
		if r.Host != e.host && r.Power.StrongerThan(e.others[r.Host]) && r.Power.StrongerThan(e.power.power) {
			e.power.power = r.Power
		}
	}
}

// servicesOf returns the hosts in Nova from which instances may have been sent under a record.
func servicesOf(cloud hostname.Directory, r record.Record) []nova.Service {
	m := cloud.Of(r)
	if m.State == hostname.Unique {
		return []nova.Service{m.Service}
	}
	return m.Candidates
}
