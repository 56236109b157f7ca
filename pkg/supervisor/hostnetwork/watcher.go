// Package hostnetwork reports the compute hosts that have booted without their network agent, and enables a host that
// was left disabled for that once its agent is alive.
//
// It stores nothing: nova.NoNetworkReason in Nova says which hosts wait. Neutron is asked only at the supervisor's start,
// after a host has come up, and while a host lacks its network. Every supervisor runs a Watcher.
package hostnetwork

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// roundInterval is shorter than the life of a reboot's record.
	roundInterval = 5 * time.Second
	// listInterval is the interval between two lists of the agents.
	listInterval = 30 * time.Second
	// ListTimeout limits a list of the agents.
	ListTimeout = 10 * time.Second
	// agentStartTime is how long after nova-compute the agent of an enabled host may come alive without a warning.
	agentStartTime = 2 * time.Minute
	// watchTime is for how long the agents are listed after a host has come up. Neutron notices an agent's death after
	// about a minute, which a reboot may undercut.
	watchTime = timing.NormalBoot
)

// Nova is what a Watcher reads.
type Nova interface {
	NetworkAgents(ctx context.Context) (nova.NetworkAgents, error)
}

// Options are the dependencies of a Watcher.
type Options struct {
	Nova Nova
	// Records returns the records as last read.
	Records func() []record.Stored
	// IsOurs reports whether a host, by its name in Nova, belongs to this cluster. Several may share one Nova.
	IsOurs func(host string) bool
	// Enable enables a host, if it still awaits its network.
	Enable func(ctx context.Context, host string) error
	Now    func() time.Time
	Log    *logrus.Entry
}

// Watcher watches the network agents. Create one with New, and call Run once.
type Watcher struct {
	Options
	entries atomic.Pointer[[]status.Host]
	// isSettled is the result of IsSettled.
	isSettled atomic.Bool

	mu sync.Mutex
	// services is Nova's last list, by host.
	services map[string]nova.Service
	// bootedAt is when a host was last seen to come up.
	bootedAt time.Time

	// reboots are the IDs of the records of reboots in the last round.
	reboots  []string
	began    time.Time
	listedAt time.Time
	// hasListed is true once Neutron has answered.
	hasListed bool
	// lacking has, by host, since when it has been without its network.
	lacking map[string]time.Time
}

// New returns a Watcher that is ready to Run.
func New(o Options) *Watcher {
	w := &Watcher{Options: o, began: o.Now(), lacking: map[string]time.Time{}}
	w.entries.Store(new([]status.Host))
	return w
}

// Entries returns the entries of status for the hosts without a network. The caller must not modify them.
func (w *Watcher) Entries() []status.Host { return *w.entries.Load() }

// AddTo adds the hosts without a network to the entries of status. One that has kept its record, because
// guests are down, has both texts.
func (w *Watcher) AddTo(hosts []status.Host) []status.Host {
	entries := w.Entries()
	for n, h := range hosts {
		if h.Phase != record.Returning || h.WaitingFor == "" {
			continue
		}
		for _, e := range status.Named(entries, h.Host) {
			hosts[n].WaitingFor = record.Steps(h.WaitingFor, e.WaitingFor)
		}
	}
	return status.WithUnprotected(hosts, entries)
}

// IsSettled is false after the start while Entries may lack a host that has long been without its network.
func (w *Watcher) IsSettled() bool { return w.isSettled.Load() }

// OnServices takes a list of Nova's services. It does not block.
func (w *Watcher) OnServices(list []nova.Service) {
	w.mu.Lock()
	defer w.mu.Unlock()
	services := map[string]nova.Service{}
	for _, s := range list {
		services[s.Host] = s
		if before, wasListed := w.services[s.Host]; wasListed && s.Up && !before.Up {
			w.bootedAt = w.Now()
		}
	}
	w.services = services
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	var failures loop.FailureLog
	for range loop.Every(ctx, roundInterval, loop.AfterInterval) {
		services, hasBooted := w.observe()
		if w.isListDue(services, hasBooted) {
			if err := w.list(ctx, services); ctx.Err() == nil {
				failures.Observe(err, w.Log, "check the hosts' network agents")
			}
			services, _ = w.observe()
		}
		w.publish(services)
	}
}

// observe returns the services that are up, and whether a host has booted within watchTime.
func (w *Watcher) observe() (services []nova.Service, hasBooted bool) {
	var reboots []string
	for _, r := range w.Records() {
		if r.Err == nil && r.IsReboot() {
			reboots = append(reboots, r.ID)
		}
	}
	w.mu.Lock()
	if slices.ContainsFunc(reboots, func(id string) bool { return !slices.Contains(w.reboots, id) }) {
		w.bootedAt = w.Now() // Nova may never have had the host as down
	}
	all := w.services
	w.reboots, hasBooted = reboots, w.Now().Sub(w.bootedAt) < watchTime
	w.mu.Unlock()
	for _, host := range slices.Sorted(maps.Keys(all)) {
		if all[host].Up {
			services = append(services, all[host])
		}
	}
	return services, hasBooted
}

func (w *Watcher) awaitsNetwork(s nova.Service) bool {
	return s.MayEnable(nova.NetworkIsBack) && w.IsOurs(s.Host)
}

func (w *Watcher) isListDue(services []nova.Service, hasBooted bool) bool {
	isStarting := !w.hasListed && w.Now().Sub(w.began) < watchTime
	isInDoubt := isStarting || hasBooted || len(w.lacking) > 0 || slices.ContainsFunc(services, w.awaitsNetwork)
	isOurs := func(s nova.Service) bool { return w.IsOurs(s.Host) }
	return isInDoubt && w.Now().Sub(w.listedAt) >= listInterval && slices.ContainsFunc(services, isOurs)
}

// list judges the hosts by a new list of the agents, and enables those that have their network again. If Neutron fails,
// or has all agents as dead, a host stays as it is: no host can take an instance then.
func (w *Watcher) list(ctx context.Context, services []nova.Service) error {
	w.listedAt = w.Now()
	limited, cancel := context.WithTimeout(ctx, ListTimeout)
	defer cancel()
	agents, err := w.Nova.NetworkAgents(limited)
	if err != nil && !nova.IsDenied(err) { // a denial lasts, and counts as a list without agents
		return err
	}
	before := w.lacking
	w.lacking, w.hasListed = map[string]time.Time{}, true
	var errs []error
	for _, s := range services {
		since, wasLacking := before[s.Host]
		switch {
		case wasLacking && agents.AreDeadOn(s.Host):
			w.lacking[s.Host] = since
		case agents.LacksNetwork(s.Host) && s.InUse() && w.IsOurs(s.Host):
			w.lacking[s.Host] = w.Now()
		case w.awaitsNetwork(s) && !agents.AreDeadOn(s.Host):
			errs = append(errs, w.Enable(ctx, s.Host))
		}
	}
	return errors.Join(errs...)
}

// publish renews the entries, and logs the new ones.
func (w *Watcher) publish(services []nova.Service) {
	var entries []status.Host
	isInDoubt := !w.hasListed
	for _, s := range services {
		since, lacks := w.lacking[s.Host]
		isOverdue := lacks && s.InUse() && w.Now().Sub(since) >= agentStartTime
		if !isOverdue && !w.awaitsNetwork(s) {
			isInDoubt = isInDoubt || lacks && s.InUse()
			continue
		}
		e := status.Host{Host: s.Host, Phase: status.Unprotected, Cause: status.NoNetwork, Since: w.Now(), Updated: w.Now()}
		e = e.WithStatus(record.Join(noNetwork(s)))
		e.Urgency = record.Deferred // it names a command, but only the guests' verification may page
		if n := slices.IndexFunc(w.Entries(), func(old status.Host) bool { return old.WaitingFor == e.WaitingFor }); n >= 0 {
			e = w.Entries()[n]
		} else {
			w.Log.WithField("host", s.Host).Warn(e.WaitingFor)
		}
		entries = append(entries, e)
	}
	w.entries.Store(&entries)
	if !isInDoubt || w.Now().Sub(w.began) >= watchTime {
		w.isSettled.Store(true)
	}
}

func noNetwork(s nova.Service) record.Message {
	m := record.Message{
		Reason:  record.ReasonNoNetwork,
		Problem: "Neutron has no live network agent on " + s.Host + ", so its guests may have no network.",
		Action:  "Start its agent, such as ovn-controller. To see it: openstack network agent list --host " + s.Host,
	}
	if s.MayEnable(nova.NetworkIsBack) {
		m.Next = "It stays disabled in Nova, and nova-evac enables it once the agent is alive."
		m.Action = record.Steps(m.Action, "To enable it now: nova-evac admit "+s.Host)
	}
	return m
}
