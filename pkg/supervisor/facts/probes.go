package facts

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// ProbeHistory remembers the results of power probes. It is safe for concurrent use.
type ProbeHistory struct {
	mu sync.Mutex
	// failures are the current series of failed probes, by node.
	failures map[string]cluster.ProbeSeries
	// unprobeable are the nodes for which the cluster has no address.
	unprobeable map[string]bool
	// off is when the machine of a fenced host was last seen off. An entry with the zero time means that the machine
	// has been reachable ever since the fencing, starting before it could have rebooted: the fence device powered off
	// another machine, or none.
	off map[Fencing]time.Time
	// gates has the fenced hosts whose gate held nova-compute when it was last queried.
	gates map[Fencing]time.Time
}

func newProbeHistory() ProbeHistory {
	return ProbeHistory{
		failures: map[string]cluster.ProbeSeries{}, unprobeable: map[string]bool{}, off: map[Fencing]time.Time{},
	}
}

// probeConcurrency is the maximum number of concurrent probes. A probe of a machine that is off blocks until its
// timeout.
const probeConcurrency = 64

// probeSpacing is the least time between two failed probes for both to count. Packets that are sent together are lost
// together, for example when a switch's queue overflows. A new evacuation waits for it cluster.MinProbes-1 times.
const probeSpacing = 50 * time.Millisecond

// Probe probes nodes concurrently and records the results. nodes maps each node to its name in Nova, or to ""; see
// ProbeNode. Without a cluster it returns cluster.ErrUnavailable.
func (f *Facts) Probe(ctx context.Context, nodes map[string]string) (map[string]cluster.ProbeResult, error) {
	if f.Cluster == nil {
		return nil, cluster.ErrUnavailable
	}
	var mu sync.Mutex
	results := map[string]cluster.ProbeResult{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(probeConcurrency)
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		group.Go(func() error {
			outcome, err := f.ProbeNode(ctx, node, nodes[node])
			if err == nil {
				f.Probes.observe(node, f.orMembership(node, outcome), f.Now())
			}
			mu.Lock()
			defer mu.Unlock()
			results[node] = outcome
			return err
		})
	}
	return results, group.Wait()
}

// orMembership returns the result of a probe. For a full member that has no address, the cluster's view stands in.
func (f *Facts) orMembership(node string, result cluster.ProbeResult) cluster.ProbeResult {
	switch {
	case result != cluster.NotProbed, !f.IsMember(node):
		return result
	case f.Views.Last().Nodes[node].Online:
		return cluster.Reachable
	}
	return cluster.Unreachable
}

// ProbeRound is the result of a series of probes of a fenced host. ProbeSeries sets the fields up to Early, and
// the evacuation the others.
type ProbeRound struct {
	Began       time.Time
	Gen         int // the record's generation when the round began
	Times       int // the number of probes
	Result      cluster.ProbeResult
	Early       bool // the machine cannot have booted since the fencing: see TooEarlyToBoot
	On          bool // the machine is reachable, or is a full member that is online
	Gate        cluster.GateState
	GateQueried bool // Gate is valid
}

// SendProbes sends times probes to the machine of r's node.
func (f *Facts) SendProbes(ctx context.Context, r record.Record, times int) (ProbeRound, error) {
	node, host := r.NodeName(), r.Host
	if f.IsMember(node) { // the cluster knows whether a full member is on
		host = ""
	}
	return f.ProbeSeries(ctx, r, times, func(ctx context.Context) (cluster.ProbeResult, error) {
		return f.ProbeNode(ctx, node, host)
	})
}

// ProbeSeries calls probe times, probeSpacing apart, for the machine of r's host.
func (f *Facts) ProbeSeries(ctx context.Context, r record.Record, times int,
	probe func(context.Context) (cluster.ProbeResult, error)) (ProbeRound, error) {
	round := ProbeRound{Began: f.Now(), Gen: r.Gen, Times: times, Early: f.TooEarlyToBoot(r)}
	results := make([]cluster.ProbeResult, times)
	group, ctx := errgroup.WithContext(ctx)
	for n := range results {
		group.Go(func() (err error) {
			time.Sleep(time.Duration(n) * probeSpacing)
			results[n], err = probe(ctx)
			return err
		})
	}
	err := group.Wait()
	round.Result = slices.Max(results)
	return round, err
}

// StartProbes sends the first probes of an evacuation in the background. They take as long as writing its claim, and
// need none. The channel is closed without a value if there is no result.
func (f *Facts) StartProbes(ctx context.Context, r record.Record) <-chan ProbeRound {
	first := make(chan ProbeRound, 1)
	if f.Cluster == nil {
		close(first)
		return first
	}
	f.queries.Go(func() {
		defer close(first)
		if round, err := f.SendProbes(ctx, r, cluster.MinProbes); err == nil && ctx.Err() == nil {
			first <- round
		}
	})
	return first
}

// ProbeNode checks whether a node's machine is on, at the address that the cluster has for it. If the cluster has none,
// or a name that does not resolve, it falls back to the hypervisor's address in Nova, unless host is empty.
func (f *Facts) ProbeNode(ctx context.Context, node, host string) (outcome cluster.ProbeResult, err error) {
	defer func() {
		if outcome.On() {
			f.Sightings.noteLife(node, f.Now())
		}
	}()
	outcome, err = f.Cluster.Probe(ctx, node)
	if errors.Is(err, cluster.ErrUnresolved) {
		err = nil
	}
	if err != nil || outcome != cluster.NotProbed || !f.ProbesAddresses || host == "" {
		return outcome, err
	}
	h, err := f.Nova.Hypervisor(ctx, host)
	if err != nil || h.Address == "" {
		return outcome, nil
	}
	return f.ProbeAddress(ctx, h.Address), nil
}

func (m *ProbeHistory) observe(node string, outcome cluster.ProbeResult, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unprobeable[node] = outcome == cluster.NotProbed
	series := m.failures[node]
	switch gap := now.Sub(series.Last); {
	case outcome == cluster.Unreachable && gap.Abs() < probeSpacing:
		return
	case gap >= ProbeMaxAge:
		series = cluster.ProbeSeries{}
	}
	series.Observe(outcome, now)
	m.failures[node] = series
}

func (m *ProbeHistory) isUnprobeable(node string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unprobeable[node]
}

// IsOff reports whether the probes of the last seconds show a node's machine as off. If it has been powered on since,
// its nova-compute cannot be running yet.
func (m *ProbeHistory) IsOff(node string, now time.Time) bool {
	return !m.UnreachableSince(node, now).IsZero()
}

// ProbeMaxAge is how long a failed probe shows that a machine is off.
const ProbeMaxAge = timing.MinBoot / 2

// UnreachableSince returns since when all probes of a node have failed. It returns the zero time if the machine is on,
// fewer than cluster.MinProbes have failed, or it was not probed within ProbeMaxAge.
func (m *ProbeHistory) UnreachableSince(node string, now time.Time) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	series := m.failures[node]
	if now.Sub(series.Last) >= ProbeMaxAge {
		return time.Time{}
	}
	return series.UnreachableSince()
}

// ObserveFenced records a probe of a host that is off according to r. unreachable is true if several consecutive probes
// have failed; a single failure may be a lost packet. early is true if the machine cannot have booted since the
// fencing.
func (m *ProbeHistory) ObserveFenced(r record.Record, on, unreachable, early bool, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := FencingOf(r)
	switch {
	case unreachable:
		m.off[f] = now
	case on && early && m.off[f].IsZero():
		m.off[f] = time.Time{}
	}
}

// Forget drops the observations for records that are gone. If such a record reappears in the CIB, its host may long
// have returned to service, and rebuilds on it are making progress.
func (m *ProbeHistory) Forget(gone []record.Stored) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range gone {
		maps.DeleteFunc(m.off, func(f Fencing, _ time.Time) bool { return f.outageID == outageOf(r.Record) })
	}
}

// WasOff reports whether this supervisor has seen the machine of a fenced host off since the fencing.
func (m *ProbeHistory) WasOff(r record.Record) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.off[FencingOf(r)].IsZero()
}

// JustOff reports whether the machine of a fenced host was off less than timing.MinBoot ago, so that its nova-compute
// cannot be running yet.
func (m *ProbeHistory) JustOff(r record.Record, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return now.Sub(m.off[FencingOf(r)]) < timing.MinBoot
}

// NeverOff reports whether a fenced host appears to have kept running: it has been reachable ever since, or has not
// been probed yet.
func (m *ProbeHistory) NeverOff(r record.Record) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	last, known := m.off[FencingOf(r)]
	return last.IsZero() && (known || r.Power == record.PowerOff)
}

// recordReadDelay is an upper estimate of how long a supervisor takes to read a new record.
const recordReadDelay = 30 * time.Second

// MaybeRunning returns the fenced hosts that this supervisor has not seen off since, by their names in Nova. Rebuilds
// on them may still be running, because the fence device may have powered off another machine, or none.
func (f *Facts) MaybeRunning(directory hostname.Directory) map[string]bool {
	running := map[string]bool{}
	if f.Cluster == nil { // nothing can see a host off
		return running
	}
	nodes := slices.Collect(maps.Keys(f.Views.Last().Nodes))
	for _, service := range directory.Services { // its record may be lost, or this supervisor has not read it yet
		marker, ours := record.ParseMarker(service.DisabledReason)
		running[service.Host] = ours && (OwnMarker(marker, service.Host, nodes) ||
			directory.Clock.Time(f.Now()).Sub(history.Stamp(marker.FencedAt)) < recordReadDelay)
	}
	for _, r := range f.CachedRecords() {
		for _, service := range ServicesOf(directory, r.Record) {
			running[service.Host] = r.Err == nil && !f.Probes.WasOff(r.Record) &&
				!f.Probes.IsGateClosed(r.Record, f.Now()) && !f.isSilentSinceFencing(r.Record, service, directory)
		}
	}
	return running
}

// isSilentSinceFencing stands in for the probe of a machine without an address, as it does for that host's own
// evacuation. Otherwise no fencing could ever free an instance that was being rebuilt there.
func (f *Facts) isSilentSinceFencing(r record.Record, service nova.Service, directory hostname.Directory) bool {
	return f.Probes.isUnprobeable(r.NodeName()) && r.Power == record.PowerOff && isStampedByFencing(r) &&
		!history.RecentlyHeard(service, directory.Services)
}
