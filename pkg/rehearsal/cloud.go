package rehearsal

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Nova's defaults of report_interval and service_down_time.
const (
	heartbeatEvery = 10 * time.Second
	downAfter      = time.Minute
)

// cloud is a copy of today's cloud. Each evacuation in it takes Facts.Rebuild, and fails only for lack of room.
type cloud struct {
	facts *Facts
	now   func() time.Time

	mu        sync.Mutex // guards all below
	hosts     []*host    // ordered by name
	instances map[string]*instance
	sent      int // how many evacuations Nova has accepted
}

// host is a compute host and its service.
type host struct {
	nova.Service
	// died is when its nova-compute was heard last. It may lie in the future; zero: the host lives on.
	died time.Time
	// instances are those that Nova has on the host. placed are their ids, and those of instances on their way there.
	instances []*instance
	placed    []string
	// evacuations are those from the host, the oldest first.
	evacuations []*evacuation
}

type instance struct {
	nova.Server
	// stopped is true if its user has stopped it.
	stopped     bool
	evacuations []*evacuation // the oldest first
}

// evacuation is Nova's two accounts of one evacuation.
type evacuation struct {
	record nova.Migration
	action nova.EvacuateAction
}

// newCloud copies the cloud of the facts. Tasks and faults are left out: they will be others when a host really dies.
func newCloud(f *Facts, now func() time.Time) *cloud {
	c := &cloud{facts: f, now: now, instances: map[string]*instance{}}
	for _, service := range hostname.Distinct(f.Services) {
		if service.Partial {
			continue // its cell does not answer, and nothing goes there
		}
		h := &host{Service: service}
		h.Updated = time.Time{} // it is by the real Nova's clock
		switch {
		case !service.Up:
			h.died = now()
		case slices.Contains(f.Dying, h.Host):
			h.died = f.Now
		}
		for _, server := range f.Instances[h.Host] {
			if server.Partial {
				continue
			}
			server.Host, server.TaskState, server.Fault = h.Host, "", ""
			server.Name, server.Updated = cmp.Or(server.Name, server.ID), c.stamp()
			i := &instance{Server: server, stopped: server.VMState == "stopped"}
			c.instances[i.ID], h.instances, h.placed = i, append(h.instances, i), append(h.placed, i.ID)
		}
		c.hosts = append(c.hosts, h)
	}
	slices.SortFunc(c.hosts, func(a, b *host) int { return cmp.Compare(a.Host, b.Host) })
	return c
}

// stamp is the present in whole seconds, as Nova's database keeps it.
func (c *cloud) stamp() time.Time { return c.now().Truncate(time.Second) }

// host returns the host of a name. One that Nova does not have is empty.
func (c *cloud) host(name string) *host {
	at, found := slices.BinarySearchFunc(c.hosts, name, func(h *host, name string) int { return cmp.Compare(h.Host, name) })
	if !found {
		return &host{}
	}
	return c.hosts[at]
}

// service returns a host's service as Nova shows it now.
func (c *cloud) service(h *host) nova.Service {
	s, heard := h.Service, c.now()
	if !h.died.IsZero() && h.died.Before(heard) {
		heard = h.died
	}
	heard = heard.Truncate(heartbeatEvery)
	if heard.After(s.Updated) {
		s.Updated = heard
	}
	s.Up = !s.ForcedDown && c.now().Sub(heard) <= downAfter
	return s
}

// change changes a host's service.
func (c *cloud) change(h *host, to nova.ServiceChange) {
	if to.Status != nil {
		h.Enabled, h.DisabledReason = *to.Status == "enabled", ""
	}
	if to.DisabledReason != nil {
		h.DisabledReason = *to.DisabledReason
	}
	if to.ForcedDown != nil {
		h.ForcedDown = *to.ForcedDown
	}
	h.Updated = c.stamp()
}

// evacuate begins the evacuation of an instance: to the host target, or to any if that is empty. If stop is true, the
// instance is stopped on its new host.
func (c *cloud) evacuate(i *instance, target string, stop bool) {
	source, began := c.host(i.Host), c.stamp()
	c.sent++
	e := &evacuation{
		record: nova.Migration{ID: c.sent, Instance: i.ID, Source: i.Host, Created: began, Updated: began},
		action: nova.EvacuateAction{Request: "req-" + i.ID, Started: began},
	}
	source.evacuations, i.evacuations, i.Updated = append(source.evacuations, e), append(i.evacuations, e), began
	dest := c.schedule(i, target)
	if dest == nil {
		i.VMState, i.Fault = "error", "No valid host was found. There are not enough hosts available."
		e.record.Dest = target
		e.record.Status, e.action.Finished, e.action.Failed, e.action.Err = nova.StatusError, began, true, i.Fault
		return
	}
	after := "active"
	if i.VMState == "stopped" || stop && i.VMState != "error" {
		after = "stopped"
	}
	i.TaskState, dest.placed = "rebuild_spawning", append(dest.placed, i.ID)
	e.record.Status, e.record.Dest, e.action.Dest = nova.StatusPreMigrating, dest.Host, dest.Host
	time.AfterFunc(c.facts.Rebuild, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		ended := c.stamp()
		i.Host, i.VMState, i.TaskState, i.Fault, i.Updated, i.Launched = dest.Host, after, "", "", ended, ended
		e.record.Status, e.record.Updated, e.action.Finished = nova.StatusDone, ended, ended
		source.instances = slices.DeleteFunc(source.instances, func(other *instance) bool { return other == i })
		dest.instances = append(dest.instances, i)
	})
}

// schedule returns the enabled host with the fewest instances that lives on and has room; nil: there is none.
func (c *cloud) schedule(i *instance, target string) (best *host) {
	for _, h := range c.hosts {
		switch {
		case !h.Enabled, h.ForcedDown, !h.died.IsZero(), h.Host == i.Host, target != "" && h.Host != target:
		case best != nil && len(h.placed) >= len(best.placed):
		case c.facts.Fits == nil || c.facts.Fits(i.ID, h.Host, h.placed):
			best = h
		}
	}
	return best
}

// left returns how many instances Nova has on hosts.
func (c *cloud) left(hosts ...string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range hosts {
		n += len(c.host(name).instances)
	}
	return n
}
