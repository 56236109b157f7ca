package facts

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Snapshot is the state of Nova's services, the records and the cluster at one poll.
type Snapshot struct {
	Listed evacuate.ServiceList
	// Directory is the directory of the listed services.
	Directory hostname.Directory
	Records   []record.Stored
	// ByHost has the records by Nova's names of their hosts; see hostname.Directory.ByHost.
	ByHost map[string][]record.Stored
	View   cluster.View
	// Heard is hostmonitor.Account.Heard. A caller that needs it sets it.
	Heard map[string]bool
}

// Snapshot calls list, and queries the store and the cluster meanwhile. The cluster view may be up to maxAge old.
func (f *Facts) Snapshot(
	ctx context.Context, list func(context.Context) ([]nova.Service, error), maxAge time.Duration,
) (Snapshot, error) {
	var n Snapshot
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		n.Listed.Requested = f.Now()
		n.Listed.Services, err = list(groupCtx)
		n.Listed.Received = f.Now()
		return err
	})
	group.Go(func() (err error) { n.Records, err = f.Records.Query(groupCtx); return err })
	group.Go(func() (err error) { n.View, err = f.View(groupCtx, maxAge); return err })
	if err := group.Wait(); err != nil {
		return Snapshot{}, err
	}
	n.Directory = f.Directory(n.Listed.Services)
	n.ByHost = n.Directory.ByHost(n.Records)
	return n, nil
}

// PrecedingRecord returns another record of the same host that takes precedence over r, if there is one. A host has two
// records if the fence hook found the first held for its name. Only one is processed at a time, and none while
// an operator holds the other.
func (n Snapshot) PrecedingRecord(r record.Record, host string) (record.Stored, bool) {
	before := true
	for _, other := range n.ByHost[host] {
		held := other.Unfinished() && other.Hold == record.HeldByOperator
		switch {
		case other.Host == r.Host:
			before = false
		case other.Err == nil && (before || held || other.Owner != ""):
			return other, true
		}
	}
	return record.Stored{}, false
}
