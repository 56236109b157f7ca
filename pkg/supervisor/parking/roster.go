package parking

import (
	"cmp"
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Roster says which hosts are in maintenance, and which are the cluster's. It has the names under which they would be
// recorded, which a hostname.Directory resolves.
type Roster struct {
	inMaintenance, nodes []string
}

// RosterOf returns the Roster of a cluster with these maintenance windows.
func RosterOf(windows []record.Disarmed, coverage cluster.Coverage) (r Roster) {
	for _, window := range windows {
		if window.Parks {
			r.inMaintenance = append(r.inMaintenance, coverage.PlugOf(window.Host))
		}
	}
	for _, covers := range []map[string]cluster.Cover{coverage.Nodes, coverage.OtherMembers} {
		for node, cover := range covers {
			r.nodes = append(r.nodes, cmp.Or(cover.Plug, node))
		}
	}
	return r
}

// ReadRoster reads the current Roster.
func ReadRoster(
	ctx context.Context, disarmings store.Disarmings, readCoverage func(context.Context) (cluster.Coverage, error),
) (Roster, error) {
	coverage, err := readCoverage(ctx)
	if err != nil {
		return Roster{}, err
	}
	windows, err := disarmings.Disarmed(ctx)
	return RosterOf(windows, coverage), err
}

// HasMaintenance reports whether any host is in maintenance.
func (r Roster) HasMaintenance() bool { return len(r.inMaintenance) > 0 }

// InMaintenance returns the services of the hosts in maintenance, by their names in Nova.
func (r Roster) InMaintenance(directory hostname.Directory, now time.Time) map[string]nova.Service {
	return servicesOf(r.inMaintenance, directory, now)
}

// servicesOf omits the names that match no single host. A stale service that nova-evac had disabled would pass for the
// host's own from then on.
func servicesOf(names []string, directory hostname.Directory, now time.Time) map[string]nova.Service {
	services := map[string]nova.Service{}
	for _, name := range names {
		if m := directory.RanAt(name, now); m.State == hostname.Unique {
			services[m.Service.Host] = m.Service
		}
	}
	return services
}
