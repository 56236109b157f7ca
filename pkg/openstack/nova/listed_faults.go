package nova

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// faultSettling is how long an instance's fault may lag behind its state. Nova writes the fault last, and that does not
// advance the instance's timestamp (nova/compute/manager.py, wrap_instance_fault).
const faultSettling = 15 * time.Second

// Faults completes lists of instances that lack the faults. Up to Nova 32, a list reads them from nova-api's own
// database, and not from the instance's cell (bug 1856329). Under kolla-ansible that is cell0's, so only the request for
// a single instance shows its fault.
//
// The zero value is ready, and safe for concurrent use.
type Faults struct {
	mu sync.Mutex
	// fetched has the instances that the last list of each host showed in error without a fault, by host and ID.
	fetched map[string]map[string]fetchedFault
}

// fetchedFault is an instance as Nova has shown it at a time, and since when it had been unchanged.
type fetchedFault struct {
	server    Server
	at, since time.Time
}

// Complete replaces each of a host's instances that is in error without a fault by what show returns. It asks again
// only until the fault has settled, or when the instance changes. If show fails, the instance becomes Partial, since its
// fault may be the only sign of a guest on another host.
func (f *Faults) Complete(
	ctx context.Context, host string, servers []Server, show func(context.Context, string) (Server, error),
) {
	f.mu.Lock()
	before := f.fetched[host]
	f.mu.Unlock()
	results := make([]fetchedFault, len(servers))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(showConcurrency)
	for n, listed := range servers {
		if listed.VMState != "error" || listed.Rebuilding() || listed.Fault != "" {
			continue
		}
		known := before[listed.ID]
		if listed.IsUnchangedSince(known.server) && known.at.Sub(known.since) >= faultSettling {
			servers[n].Fault, servers[n].FaultDetail, results[n] = known.server.Fault, known.server.FaultDetail, known
			servers[n].FaultAt, servers[n].Exception = known.server.FaultAt, known.server.Exception
			continue
		}
		group.Go(func() error {
			at := time.Now()
			shown, err := show(ctx, listed.ID)
			switch {
			case errors.Is(err, ErrNotFound), errors.Is(err, ErrRefused): // just deleted, or hidden by a policy
			case err != nil:
				servers[n] = Server{ID: listed.ID, Partial: true, Fault: details(err).Message}
			case strings.EqualFold(shown.Host, host):
				if !shown.IsUnchangedSince(known.server) {
					known.since = time.Now()
				}
				shown.Pin = listed.Pin
				servers[n], results[n] = shown, fetchedFault{shown, at, known.since}
			default: // it has just moved, or its cell is down. The next list shows which
				servers[n] = Server{ID: listed.ID, Partial: true}
			}
			if IsUnreachable(err) {
				return err // the others would wait as long
			}
			return nil
		})
	}
	_ = group.Wait() // the servers have the errors
	f.remember(host, results)
}

func (f *Faults) remember(host string, results []fetchedFault) {
	byID := map[string]fetchedFault{}
	for _, r := range results {
		if r.server.ID != "" {
			byID[r.server.ID] = r
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fetched == nil {
		f.fetched = map[string]map[string]fetchedFault{}
	}
	f.fetched[host] = byID
}
