package chaos

import (
	"context"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/agent/monitor"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the commands of a story in which guests or their QEMUs hang: see story.go
//
// Each host runs the monitor's real Sampler.

// hangSiteCommands describe the site.
var hangSiteCommands = []storyCommand{
	{`hang_rules is "(.+)"`, false, func(s *stage, text string) {
		var err error
		if s.hungGuests.rules, err = rules.ParseHangs(text); err != nil {
			s.t.Error(err)
		}
		s.hungGuests.hosts = map[string]*qemuHost{}
		for _, h := range s.computes {
			s.hungGuests.hosts[h.name] = &qemuHost{site: s.site, name: h.name, panickedAt: map[string]time.Time{}}
			s.hungGuests.hosts[h.name].startMonitor()
		}
	}},
}

// hangCommands are more storyCommands.
var hangCommands = []storyCommand{
	{`the kernel of (vm-\d+) panics`, false, func(s *stage, name string) {
		s.onHostOf(name, func(h *qemuHost, id string) { h.panickedAt[id] = time.Now() })
	}},
	{`an operator hard-reboots (vm-\d+)`, false, func(s *stage, name string) {
		s.onHostOf(name, func(h *qemuHost, id string) { delete(h.panickedAt, id) })
	}},
	{`the QEMUs of (compute-\d+) stop`, false, func(s *stage, host string) {
		h := s.hungGuests.hosts[host]
		h.locked(func() { h.thaw = make(chan struct{}) })
	}},
	{`the QEMUs of (compute-\d+) continue`, false, func(s *stage, host string) {
		h := s.hungGuests.hosts[host]
		h.locked(func() { close(h.thaw); h.thaw = nil })
	}},
	{`the monitor of (compute-\d+) restarts`, false, func(s *stage, host string) { s.hungGuests.hosts[host].startMonitor() }},
}

// siteHangs is zero at a site without hang_rules.
type siteHangs struct {
	rules rules.Hangs
	hosts map[string]*qemuHost
}

// qemuHost implements monitor.Statistics.
type qemuHost struct {
	site *site
	name string

	mu         sync.Mutex
	sampler    *monitor.Sampler
	panickedAt map[string]time.Time
	// thaw is nil unless the QEMUs are stopped. waiting has the instances whose calls wait for it.
	thaw    chan struct{}
	waiting []string
}

func (h *qemuHost) locked(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *qemuHost) startMonitor() {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	h.locked(func() { h.sampler = monitor.NewSampler(h, time.Now, logrus.NewEntry(quiet)) })
}

func (h *qemuHost) monitor() (sampler *monitor.Sampler) {
	h.locked(func() { sampler = h.sampler })
	return sampler
}

func (h *qemuHost) Occupied([]string) (ids []string, _ error) {
	if !h.site.guards.noOccupiedDomains {
		h.locked(func() { ids = slices.Clone(h.waiting) })
	}
	return ids, nil
}

func (h *qemuHost) Sample(id string) (monitor.Sample, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if thaw := h.thaw; thaw != nil {
		h.waiting = append(h.waiting, id)
		calls := len(h.waiting)
		h.mu.Unlock()
		if calls > 2 {
			h.site.violate("%d calls keep a worker of libvirt on %s", calls, h.name)
		}
		<-thaw
		h.mu.Lock()
		h.waiting = nil
	}
	answeredAt, hasPanicked := h.panickedAt[id]
	if !hasPanicked {
		answeredAt = time.Now()
	}
	return monitor.Sample{Run: 1, LastUpdate: uint64(answeredAt.Unix())}, nil
}

func (s *stage) onHostOf(name string, change func(h *qemuHost, id string)) {
	all := s.cloud.State().Instances
	i := all[slices.IndexFunc(all, func(i novasim.InstanceState) bool { return i.Name == name })]
	h := s.hungGuests.hosts[i.Host]
	h.locked(func() { change(h, i.ID) })
}

// sampleRequestTime is how long a request for samples is under way. The reports have the same interval, so without it
// the order of goroutines would decide whether a report has the newest sample.
const sampleRequestTime = 250 * time.Millisecond

func (p *siteProcess) askSample(_ context.Context, host string, r instancemonitor.PulseRequest) error {
	switch {
	case p.s.hungGuests.rules == nil:
		p.s.violate("%s has guests sampled without hang_rules", p.node)
		return nil
	case !p.reachesMonitor(host):
		return instancemonitor.ErrSilent
	}
	time.Sleep(sampleRequestTime)
	return p.s.hungGuests.hosts[host].monitor().Request(r)
}

// pulsesOf returns that part of a host's report.
func (s *site) pulsesOf(host string, domains []instancemonitor.Domain) map[string]instancemonitor.Pulse {
	if s.hungGuests.rules == nil {
		return map[string]instancemonitor.Pulse{}
	}
	return s.hungGuests.hosts[host].monitor().Pulses(domains)
}
