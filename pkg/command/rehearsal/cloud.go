package rehearsal

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// cloud is an in-memory copy of the real cloud. Each evacuation takes Facts.Rebuild, and fails only for lack of
// capacity, or as Facts.Refusals and Facts.Faults say.
type cloud struct {
	facts *Facts
	now   func() time.Time

	mu           sync.Mutex // guards all below
	hosts        []*host    // ordered by name
	instances    map[string]*instance
	lastRecordID int // of the newest evacuation record
}

// host is a compute host and its service.
type host struct {
	nova.Service
	// died is the time of its nova-compute's last heartbeat, which may lie in the future. It is zero if the host stays
	// up.
	died time.Time
	// instances are those that Nova lists on the host. allocated has their ids, and those of inbound evacuations.
	instances []*instance
	allocated []string
	// evacuations are those from the host, the oldest first.
	evacuations []*evacuation
}

type instance struct {
	nova.Server
	// stopped is true if its user has stopped it.
	stopped     bool
	evacuations []*evacuation // the oldest first
}

// evacuation is the migration record and the instance action of one evacuation.
type evacuation struct {
	record nova.Migration
	action nova.EvacuateAction
}

// newCloud copies the cloud in the facts. It drops tasks and faults, which will be different when a host really fails.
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
		case slices.Contains(f.FailingHosts, h.Host):
			h.died = f.Now
		}
		for _, server := range f.Instances[h.Host] {
			if server.Partial {
				continue
			}
			server.Host, server.TaskState, server.Fault, server.FaultDetail = h.Host, "", "", ""
			server.Exception = nova.Exception{}
			server.Name, server.Updated = cmp.Or(server.Name, server.ID), c.stamp()
			i := &instance{Server: server, stopped: server.VMState == "stopped"}
			c.instances[i.ID], h.instances, h.allocated = i, append(h.instances, i), append(h.allocated, i.ID)
		}
		c.hosts = append(c.hosts, h)
	}
	slices.SortFunc(c.hosts, func(a, b *host) int { return cmp.Compare(a.Host, b.Host) })
	return c
}

// stamp returns the current time in whole seconds, as Nova's database stores it.
func (c *cloud) stamp() time.Time { return c.now().Truncate(time.Second) }

// host returns the host with a name, or an empty host if there is none.
func (c *cloud) host(name string) *host {
	at, found := slices.BinarySearchFunc(c.hosts, name, func(h *host, name string) int { return cmp.Compare(h.Host, name) })
	if !found {
		return &host{}
	}
	return c.hosts[at]
}

// service returns a host's service as Nova shows it now.
func (c *cloud) service(h *host) nova.Service {
	s, heartbeat := h.Service, c.now()
	if !h.died.IsZero() && h.died.Before(heartbeat) {
		heartbeat = h.died
	}
	heartbeat = heartbeat.Truncate(timing.ReportInterval)
	if heartbeat.After(s.Updated) {
		s.Updated = heartbeat
	}
	s.Up = !s.ForcedDown && c.now().Sub(heartbeat) <= timing.ServiceDownTime
	return s
}

// change applies an update to a host's service.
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

// evacuate starts an instance's evacuation to target, or to any host if target is empty. If stop is true, the instance
// ends up stopped.
func (c *cloud) evacuate(i *instance, target string, stop bool) {
	source, began := c.host(i.Host), c.stamp()
	c.lastRecordID++
	e := &evacuation{
		record: nova.Migration{ID: c.lastRecordID, Instance: i.ID, Source: i.Host, Created: began, Updated: began},
		action: nova.EvacuateAction{Request: "req-" + i.ID, Started: began},
	}
	source.evacuations, i.evacuations, i.Updated = append(source.evacuations, e), append(i.evacuations, e), began
	dest := c.schedule(i, target)
	if dest == nil {
		i.VMState, i.Fault = "error", "No valid host was found. There are not enough hosts available."
		i.Exception, e.record.Dest = nova.Exception{Kind: nova.NoValidHost}, target
		e.record.Status, e.action.Finished, e.action.Failed, e.action.Err = nova.StatusError, began, true, i.Fault
		return
	}
	after := "active"
	if i.VMState == "stopped" || stop && i.VMState != "error" {
		after = "stopped"
	}
	i.TaskState, dest.allocated = "rebuild_spawning", append(dest.allocated, i.ID)
	e.record.Status, e.record.Dest, e.action.Dest = nova.StatusPreMigrating, dest.Host, dest.Host
	time.AfterFunc(c.facts.Rebuild, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		ended := c.stamp()
		if fault := c.facts.Faults[i.ID]; fault != "" {
			i.VMState, i.TaskState, i.Fault, i.Updated = "error", "", fault, ended
			// Its cause is known to keep a guest from starting.
			i.Exception = nova.Exception{Kind: nova.ReadException(fault, "").Kind, Guest: nova.FoundNoGuest}
			e.record.Status, e.record.Updated = nova.StatusFailed, ended
			e.action.Finished, e.action.Failed, e.action.Err = ended, true, fault
			dest.allocated = slices.DeleteFunc(dest.allocated, func(id string) bool { return id == i.ID })
			return
		}
		i.Host, i.VMState, i.TaskState, i.Fault, i.Updated, i.Launched = dest.Host, after, "", "", ended, ended
		i.Exception = nova.Exception{}
		e.record.Status, e.record.Updated, e.action.Finished = nova.StatusDone, ended, ended
		source.instances = slices.DeleteFunc(source.instances, func(other *instance) bool { return other == i })
		dest.instances = append(dest.instances, i)
	})
}

// schedule returns the usable host with capacity that has the fewest instances, or nil if there is none.
func (c *cloud) schedule(i *instance, target string) (best *host) {
	for _, h := range c.hosts {
		switch {
		case !h.Enabled, h.ForcedDown, !h.died.IsZero(), h.Host == i.Host, target != "" && h.Host != target:
		case best != nil && len(h.allocated) >= len(best.allocated):
		case c.facts.Fits == nil || c.facts.Fits(i.ID, h.Host, h.allocated):
			best = h
		}
	}
	return best
}

// instanceCount returns how many instances Nova lists on the hosts.
func (c *cloud) instanceCount(hosts ...string) (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, name := range hosts {
		n += len(c.host(name).instances)
	}
	return n
}
