package supervisor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/identity"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// machines remembers what the machines of hosts answered when they were asked whether they are on.
type machines struct {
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
	looks       int
	since, last time.Time
}

// answersAtOnce is how many machines are asked at once. A machine that is off keeps its question
// waiting until the time limit.
const answersAtOnce = 64

// answers asks the machines of nodes whether they are on. nodes maps each node to its host's name in Nova, or to an
// empty string: see askMachine.
func (s *Supervisor) answers(ctx context.Context, nodes map[string]string) (map[string]cluster.ProbeResult, error) {
	var mu sync.Mutex
	answers := map[string]cluster.ProbeResult{}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(answersAtOnce)
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		group.Go(func() error {
			answer, err := s.askMachine(ctx, node, nodes[node])
			if err == nil {
				s.machines.answered(node, answer, s.Now())
			}
			mu.Lock()
			defer mu.Unlock()
			answers[node] = answer
			return err
		})
	}
	return answers, group.Wait()
}

// askMachine asks the machine of a node whether it is on, at the address that the cluster has. If the cluster has
// none, or a name that does not resolve, it uses the address that Nova has of the hypervisor on host, unless host is empty.
func (s *Supervisor) askMachine(ctx context.Context, node, host string) (cluster.ProbeResult, error) {
	answer, err := s.Power.Probe(ctx, node)
	if errors.Is(err, cluster.ErrUnresolved) {
		err = nil
	}
	if err != nil || answer != cluster.NotProbed || s.Reach == nil || host == "" {
		return answer, err
	}
	h, err := s.Nova.Hypervisor(ctx, host)
	if err != nil || h.Address == "" {
		return answer, nil
	}
	return s.Reach(ctx, h.Address), nil
}

func (m *machines) answered(node string, answer cluster.ProbeResult, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if answer.On() {
		delete(m.silences, node)
		return
	}
	before := m.silences[node]
	if now.Sub(before.last) >= bootLeast/2 {
		before = silence{since: now}
	}
	m.silences[node] = silence{before.looks + 1, before.since, now}
}

// isOff returns whether the machine of a node is off, by the answers of the last seconds. If it was powered on since,
// its nova-compute cannot run yet.
func (m *machines) isOff(node string, now time.Time) bool { return !m.silentSince(node, now).IsZero() }

// silentSince returns since when the machine of a node is off, by all answers until now. It returns the zero time if the
// machine is on, or was not asked in the last seconds.
func (m *machines) silentSince(node string, now time.Time) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	quiet := m.silences[node]
	if quiet.looks < firstLooks || now.Sub(quiet.last) >= bootLeast/2 {
		return time.Time{}
	}
	return quiet.since
}

// answeredFenced takes in whether the machine of a host is on that is off by its record. silent is true if it has not
// answered several times in a row: once, a packet may have been lost. early is true if the machine cannot have booted
// since the fencing.
func (m *machines) answeredFenced(r record.Record, on, silent, early bool, now time.Time) {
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

// wasOff returns whether this supervisor has seen the machine of a fenced host off after the fencing.
func (m *machines) wasOff(r record.Record) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !m.off[fencingOf(r)].IsZero()
}

// justOff returns whether the machine of a fenced host was off less than bootLeast ago: its nova-compute cannot run yet.
func (m *machines) justOff(r record.Record, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return now.Sub(m.off[fencingOf(r)]) < bootLeast
}

// neverOff returns whether a fenced host seems to have run on: it has answered ever since, or nobody has asked it yet.
func (m *machines) neverOff(r record.Record) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	last, known := m.off[fencingOf(r)]
	return last.IsZero() && (known || r.Power == record.PowerOff)
}

// unreadTime is more than a supervisor takes to read a new record.
const unreadTime = 30 * time.Second

// living returns the hosts, by Nova's names, that were fenced and that this supervisor has not seen off since. Rebuilds
// on these hosts may go on: the power device may have switched off another machine, or none.
func (s *Supervisor) living(cloud identity.Directory) map[string]bool {
	living := map[string]bool{}
	if s.Power == nil {
		return living
	}
	nodes := slices.Collect(maps.Keys(s.cluster.last().Nodes))
	for _, service := range cloud.Services { // its record may be lost, or this supervisor has not read it yet
		told, ours := record.ParseMarker(service.DisabledReason)
		living[service.Host] = ours && (ownWitness(told, service.Host, nodes) ||
			cloud.Clock.Time(s.Now()).Sub(history.Stamp(told.FencedAt)) < unreadTime)
	}
	for _, r := range s.known.all() {
		for _, service := range toldOf(cloud, r.Record) {
			living[service.Host] = r.Err == nil && !s.machines.wasOff(r.Record)
		}
	}
	return living
}
