package evacuate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// A host that has refused a rebuild for a domain may only have an old definition of the instance. This file asks its
// monitor, package history judges the answer, and the instance then avoids that host.

// domainPatience is how long a poll waits for the first answer about a domain. Without that answer, the poll raises an
// alert for a guest that probably runs.
const domainPatience = 2 * time.Second

// domainAsker holds what the monitors have shown of some domains, in one run or one observation. It asks in the
// background, and each host once at a time. It is safe for concurrent use.
type domainAsker struct {
	monitors instancemonitor.Monitors
	// lifetime ends the open questions.
	lifetime context.Context
	workers  sync.WaitGroup

	mu sync.Mutex
	// domains is as in history.Snapshot. An entry outlasts its domain and its monitor's silence: what has refused a
	// rebuild stays what it was.
	domains map[string]map[string]instancemonitor.Guest
	// isAsked has the hosts with an open question, and wasAsked each domain that any question has had.
	isAsked  map[string]bool
	wasAsked map[domainKey]bool
}

type domainKey struct{ instance, host string }

// beginDomainQuestions prepares the questions of one run or one observation. Calling end abandons those that are open.
func (r *reader) beginDomainQuestions(ctx context.Context) (end func()) {
	if !r.asksMonitors {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	r.domainAsker = &domainAsker{monitors: r.monitors, lifetime: ctx, isAsked: map[string]bool{},
		domains: map[string]map[string]instancemonitor.Guest{}, wasAsked: map[domainKey]bool{}}
	return func() {
		cancel()
		r.domainAsker.workers.Wait()
	}
}

// addDomains asks for the domains that may be old, and adds the answers so far to a snapshot and to its situation.
func (r *reader) addDomains(snapshot *history.Snapshot, s *Situation) {
	if r.domainAsker == nil {
		return
	}
	r.domainAsker.ask(s.wantedDomains())
	snapshot.Domains = r.domainAsker.answers()
	if len(snapshot.Domains) > 0 {
		s.History = history.Read(*snapshot)
	}
}

// hasNewDomains reports whether a situation has a domain that may be old, and for which nobody has been asked.
func (r *reader) hasNewDomains(s Situation) bool {
	if r.domainAsker == nil {
		return false
	}
	r.domainAsker.mu.Lock()
	defer r.domainAsker.mu.Unlock()
	for host, ids := range s.wantedDomains() {
		if r.domainAsker.hasNew(host, ids) {
			return true
		}
	}
	return false
}

// wantedDomains returns, by host, the instances whose domains there may be old.
func (s Situation) wantedDomains() map[string][]string {
	wanted := map[string][]string{}
	for _, inst := range s.History.Instances {
		for _, host := range inst.DomainHosts(s.Attempts[inst.Server.ID].GuestOn) {
			wanted[host] = append(wanted[host], inst.Server.ID)
		}
	}
	return wanted
}

// hasNew reports whether a host has not been asked for one of some instances. The caller holds a.mu.
func (a *domainAsker) hasNew(host string, ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return !a.wasAsked[domainKey{id, host}] })
}

// ask asks each host for the domains of some instances. It waits only for a domain's first question, and for at most
// domainPatience.
func (a *domainAsker) ask(wanted map[string][]string) {
	ctx, cancel := context.WithTimeout(a.lifetime, domainPatience)
	defer cancel()
	for _, isAnswered := range a.begin(wanted) {
		select {
		case <-isAnswered:
		case <-ctx.Done():
		}
	}
}

// begin sends the questions. It returns a channel for each that has a new domain, which is closed when it has ended.
func (a *domainAsker) begin(wanted map[string][]string) (awaited []<-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, host := range slices.Sorted(maps.Keys(wanted)) {
		if a.isAsked[host] {
			continue
		}
		ids, ended := wanted[host], make(chan struct{})
		if a.hasNew(host, ids) {
			awaited = append(awaited, ended)
		}
		for _, id := range ids {
			a.wasAsked[domainKey{id, host}] = true
		}
		a.isAsked[host] = true
		a.workers.Go(func() {
			defer close(ended)
			// After an error there is no domain, and a retry stays bound to the host.
			domains, _ := a.monitors.Guests(a.lifetime, host, instancemonitor.GuestRequest{Instances: ids})
			a.store(host, domains)
		})
	}
	return awaited
}

func (a *domainAsker) store(host string, domains map[string]instancemonitor.Guest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.isAsked, host)
	for id, domain := range domains {
		byHost := map[string]instancemonitor.Guest{} // a snapshot may have the last one
		maps.Copy(byHost, a.domains[id])
		byHost[host], a.domains[id] = domain, byHost
	}
}

// answers returns the value of history.Snapshot.Domains.
func (a *domainAsker) answers() map[string]map[string]instancemonitor.Guest {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.domains)
}

// withoutOldDomains returns those of hosts that have no old domain of an instance.
func withoutOldDomains(inst history.Instance, hosts []string) []string {
	if len(inst.OldDomains) == 0 {
		return hosts
	}
	return lists.Without(hosts, inst.HasOldDomainOn)
}

// avoidingOldDomains is withoutOldDomains, unless that leaves no host. An operator may remove such a domain at any
// time.
func avoidingOldDomains(inst history.Instance, hosts []string) []string {
	if others := withoutOldDomains(inst, hosts); len(others) > 0 {
		return others
	}
	return hosts
}

// explainOldDomain completes the message about an instance whose last rebuild has met an old domain.
func explainOldDomain(m record.Message, name string, inst history.Instance) record.Message {
	host := cmp.Or(inst.Last.Dest, inst.Last.Events.Host)
	m.Problem = fmt.Sprintf("%s could not be started on %s, which has an old domain of it that is shut off.", name, host)
	if m.NeedsOperator() {
		m.Action = fmt.Sprintf("If no other host can take it, on %s: %s", host, nova.UndefineCommand(inst.Server.ID))
	}
	return m
}
