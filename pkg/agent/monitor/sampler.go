package monitor

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file reads the guests' statistics without exhausting libvirt. Such a call waits for as long as its QEMU hangs,
// and keeps one of libvirtd's 20 workers, also if its client leaves. Nova and the reports need those workers.

const (
	// maxSampleCalls is how many domains may keep a worker at once.
	maxSampleCalls = 2
	// minPassInterval makes one pass of the requests that several supervisors send in the same interval.
	minPassInterval = protocol.PulseInterval * 4 / 5
)

// Statistics is what a Sampler needs of libvirt. The methods have no context, because no call may be abandoned.
type Statistics interface {
	// Occupied returns those of the instances whose QEMU keeps anybody's call waiting. It waits for no QEMU.
	Occupied(ids []string) ([]string, error)
	// Sample reads the statistics of one instance's guest. It fails unless the guest runs and all of them were read.
	Sample(id string) (Sample, error)
}

// Sampler finds the guests that hang. It calls libvirt only after a PulseRequest. It is safe for concurrent use, and no
// method waits for libvirt.
type Sampler struct {
	statistics Statistics
	now        func() time.Time
	log        *logrus.Entry

	mu     sync.Mutex
	pulses map[string]pulse
	// passAt is when the last pass over the guests was requested. isPreparing is true until its queue is filled.
	passAt      time.Time
	isPreparing bool
	// queue has the instances that the pass has yet to sample, until queueUntil.
	queue      []string
	queueUntil time.Time
	// calls has the instances with a call of ours, and occupied those that kept anybody's call waiting before the pass.
	calls, occupied map[string]bool
}

// NewSampler returns a Sampler that knows no guest.
func NewSampler(statistics Statistics, now func() time.Time, log *logrus.Entry) *Sampler {
	return &Sampler{statistics: statistics, now: now, log: log, pulses: map[string]pulse{}, calls: map[string]bool{}}
}

// Request begins a pass over the request's guests, unless one has just begun. It is the value of Server.Sample.
func (s *Sampler) Request(r protocol.PulseRequest) error {
	if err := r.Check(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isPreparing && s.now().Sub(s.passAt) >= minPassInterval {
		s.passAt, s.isPreparing = s.now(), true
		go s.prepare(slices.Clone(r.Instances))
	}
	return nil
}

// prepare fills the queue. libvirt says which QEMUs are occupied, so the calls that an earlier monitor has left behind
// count against the limit too.
func (s *Sampler) prepare(ids []string) {
	occupied, err := s.statistics.Occupied(ids)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isPreparing = false
	if err != nil {
		s.log.Debugf("find the occupied domains: %v", err)
		return
	}
	s.occupied = setOf(occupied)
	isBlocked := func(id string) bool { return s.occupied[id] || s.calls[id] }
	for _, id := range ids {
		if isBlocked(id) {
			s.update(id, func(p *pulse) { p.noteMiss(true, s.now()) })
		}
	}
	s.queue, s.queueUntil = slices.DeleteFunc(ids, isBlocked), s.passAt.Add(protocol.PulseInterval)
	// If libvirt is slow, this pass begins with the guests that the last one has left out.
	slices.SortStableFunc(s.queue, func(a, b string) int { return s.pulses[a].triedAt.Compare(s.pulses[b].triedAt) })
	s.dispatch()
}

// dispatch starts as many calls as the limit allows. The caller holds mu.
func (s *Sampler) dispatch() {
	for len(s.queue) > 0 && s.workersInUse() < maxSampleCalls && s.now().Before(s.queueUntil) {
		id := s.queue[0]
		s.queue = s.queue[1:]
		if !s.calls[id] { // a request may name an instance twice
			s.calls[id] = true
			go s.sample(id)
		}
	}
}

func (s *Sampler) workersInUse() int {
	inUse := maps.Clone(s.calls)
	maps.Copy(inUse, s.occupied)
	return len(inUse)
}

func (s *Sampler) sample(id string) {
	sample, err := s.statistics.Sample(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.log.Debugf("sample the guest of %s: %v", id, err)
		s.update(id, func(p *pulse) { p.noteMiss(false, s.now()) })
	} else {
		s.update(id, func(p *pulse) { p.noteSample(sample, s.now()) })
	}
	delete(s.calls, id)
	s.dispatch()
}

func (s *Sampler) update(id string, change func(*pulse)) {
	p := s.pulses[id]
	change(&p)
	s.pulses[id] = p
}

// Pulses takes a complete list of the host's domains, and returns the pulses of the running ones that are being
// sampled. It forgets the guests that the list lacks. It is the value of Server.Pulses.
func (s *Sampler) Pulses(domains []protocol.Domain) map[string]protocol.Pulse {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept, current := map[string]pulse{}, map[string]protocol.Pulse{}
	for _, d := range domains {
		p, isKnown := s.pulses[d.ID]
		switch {
		case !isKnown:
			continue
		case !d.Runs():
			p.noteStandstill()
		case s.now().Sub(p.triedAt) <= maxSampleGap:
			current[d.ID] = p.Pulse
		}
		kept[d.ID] = p
	}
	s.pulses = kept
	return current
}
