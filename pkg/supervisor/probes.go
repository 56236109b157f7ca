package supervisor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// probeHistory remembers what the machines of hosts answered when they were asked whether they are on.
type probeHistory struct {
	mu sync.Mutex
	// silences are the machines that do not answer, by node.
	silences map[string]silence
	// off has when the machine of a fenced host was last seen off. It has the zero time if the machine has answered ever
	// since the fencing, from a moment at which it could not have booted yet: the power device has switched off another
	// machine, or none.
	off map[fencing]time.Time
}

// silence is how often in a row a machine has not answered, and when it was asked first and last.
type silence struct {
	probes      int
	since, last time.Time
}

// probeConcurrency is how many machines are asked at once. A machine that is off keeps its question
// waiting until the time limit.
const probeConcurrency = 64

// probeAll asks the machines of nodes whether they are on. nodes maps each node to its host's name in Nova, or to an
// empty string: see probe.
func (s *Supervisor) probeAll(ctx context.Context, nodes map[string]string) (map[string]cluster.ProbeResult, error) {
	var mu sync.Mutex
	answers := map[string]cluster.ProbeResult{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(probeConcurrency)
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		group.Go(func() error {
			answer, err := s.probe(ctx, node, nodes[node])
			if err == nil {
				s.probes.observe(node, answer, s.Now())
			}
			mu.Lock()
			defer mu.Unlock()
			answers[node] = answer
			return err
		})
	}
	return answers, group.Wait()
}

// probe asks the machine of a node whether it is on, at the address that the cluster has. If the cluster has
// none, or a name that does not resolve, it uses the address that Nova has of the hypervisor on host, unless host is empty.
func (s *Supervisor) probe(ctx context.Context, node, host string) (cluster.ProbeResult, error) {
	answer, err := s.Power.Probe(ctx, node)
	if errors.Is(err, cluster.ErrUnresolved) {
		err = nil
	}
	if err != nil || answer != cluster.NotProbed || s.Probe == nil || host == "" {
		return answer, err
	}
	h, err := s.Nova.Hypervisor(ctx, host)
	if err != nil || h.Address == "" {
		return answer, nil
	}
	return s.Probe(ctx, h.Address), nil
}

func (m *probeHistory) observe(node string, answer cluster.ProbeResult, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if answer.On() {
		delete(m.silences, node)
		return
	}
	before := m.silences[node]
	if now.Sub(before.last) >= minBootTime/2 {
		before = silence{since: now}
	}
	m.silences[node] = silence{before.probes + 1, before.since, now}
}

// isOff returns whether the machine of a node is off, by the answers of the last seconds. If it was powered on since,
// its nova-compute cannot run yet.
func (m *probeHistory) isOff(node string, now time.Time) bool {
	return !m.unreachableSince(node, now).IsZero()
}

// unreachableSince returns since when the machine of a node is off, by all answers until now. It returns the zero time if the
// machine is on, or was not asked in the last seconds.
func (m *probeHistory) unreachableSince(node string, now time.Time) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	quiet := m.silences[node]
	if quiet.probes < cluster.MinProbes || now.Sub(quiet.last) >= minBootTime/2 {
		return time.Time{}
	}
	return quiet.since
}

// observeFenced takes in whether the machine of a host is on that is off by its record. silent is true if it has not
// answered several times in a row: once, a packet may have been lost. early is true if the machine cannot have booted
// since the fencing.
func (m *probeHistory) observeFenced(r record.Record, on, silent, early bool, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := fencingOf(r)
	switch {
	case silent:
		m.off[f] = now
	case on && early && m.off[f].IsZero():
		m.off[f] = time.Time{}
	}
}

// forget drops what is known of the fencings of records that are gone. If the CIB shows such a record again, its host
// may have returned long ago, and the rebuilds on it go on.
func (m *probeHistory) forget(gone []cib.Stored) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range gone {
		maps.DeleteFunc(m.off, func(f fencing, _ time.Time) bool { return f.outageID == outageOf(r.Record) })
	}
}

// wasOff returns whether this supervisor has seen the machine of a fenced host off after the fencing.
func (m *probeHistory) wasOff(r record.Record) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.off[fencingOf(r)].IsZero()
}

// justOff returns whether the machine of a fenced host was off less than minBootTime ago: its nova-compute cannot run yet.
func (m *probeHistory) justOff(r record.Record, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return now.Sub(m.off[fencingOf(r)]) < minBootTime
}

// neverOff returns whether a fenced host seems to have run on: it has answered ever since, or nobody has asked it yet.
func (m *probeHistory) neverOff(r record.Record) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	last, known := m.off[fencingOf(r)]
	return last.IsZero() && (known || r.Power == record.PowerOff)
}

// recordReadDelay is more than a supervisor takes to read a new record.
const recordReadDelay = 30 * time.Second

// maybeRunning returns the hosts, by Nova's names, that were fenced and that this supervisor has not seen off since. Rebuilds
// on these hosts may go on: the power device may have switched off another machine, or none.
func (s *Supervisor) maybeRunning(cloud hostname.Directory) map[string]bool {
	living := map[string]bool{}
	if s.Power == nil {
		return living
	}
	nodes := slices.Collect(maps.Keys(s.cluster.last().Nodes))
	for _, service := range cloud.Services { // its record may be lost, or this supervisor has not read it yet
		told, ours := record.ParseMarker(service.DisabledReason)
		living[service.Host] = ours && (ownMarker(told, service.Host, nodes) ||
			cloud.Clock.Time(s.Now()).Sub(history.Stamp(told.FencedAt)) < recordReadDelay)
	}
	for _, r := range s.cache.all() {
		for _, service := range servicesOf(cloud, r.Record) {
			living[service.Host] = r.Err == nil && !s.probes.wasOff(r.Record)
		}
	}
	return living
}
