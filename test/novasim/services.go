package novasim

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Service is a host's nova-compute as Nova has it, and the host's hypervisor.
type Service struct {
	nova.Service
	// Number is its id in microversions before 2.53.
	Number int
	// Hypervisor is the id of the hypervisor, and of its resource provider.
	Hypervisor string
	// Answers is true while nova-compute truly runs, whatever Nova believes.
	Answers bool
	// Capacity is the number of instances for which the host has room, 0 for any.
	Capacity int
	// Address is the hypervisor's host_ip.
	Address string
}

func (c *Cloud) service(h *host) Service {
	return Service{
		Number: h.number, Hypervisor: h.hypervisor, Answers: h.compute, Capacity: h.capacity,
		Address: cmp.Or(h.address, "127.0.0.1"),
		ID:      h.id, Host: h.name, Up: c.up(h), Enabled: h.enabled, ForcedDown: h.forced, DisabledReason: h.reason,
		Updated: seconds(c.shown(h)), Zone: h.zone(),
	}
}

// Services gives the nova-computes of all hosts, by the hosts' names.
func (c *Cloud) Services() []Service {
	defer c.look()()
	return each(c.hosts, c.service)
}

// Allocations gives the hosts on which placement has set room aside for an instance: the
// source until nova-compute runs there again, and every destination that was chosen and did
// not fail.
func (c *Cloud) Allocations(id string) []Service {
	defer c.look()()
	hosts := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return !h.allocated[id] })
	return each(hosts, c.service)
}

// AllocatedOn gives the consumers for which placement has set room aside on a host, sorted: instances and migrations. A
// migration has the room of its instance on the host that the instance leaves.
func (c *Cloud) AllocatedOn(name string) []string {
	defer c.look()()
	h := c.host(name)
	if h == nil {
		return nil
	}
	var ids []string
	for id, has := range h.allocated {
		if i := c.byID[id]; has && (i == nil || !i.deleted) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (h *host) status() string {
	if h.enabled {
		return "enabled"
	}
	return "disabled"
}

// up is Nova's view of a service: forced_down decides, or else the age of the heartbeat
// (nova/servicegroup/api.py, service_is_up).
func (c *Cloud) up(h *host) bool {
	beats := h.compute && !c.now.Before(h.firstBeat) && !c.writes.frozen && !c.isInGap()
	return !h.forced && (beats || c.now.Sub(c.beat(h)) <= c.cfg.ServiceDownTime)
}

// firstBeat is how long after its start a nova-compute sends its first heartbeat
// (nova/servicegroup/drivers/db.py, join: initial_delay_override).
const firstBeat = 5 * time.Second

// beat is the last heartbeat of a host's nova-compute that has reached the database.
func (c *Cloud) beat(h *host) time.Time {
	last := c.now
	if c.writes.frozen {
		last = c.locked
	}
	last = c.heardUntil(h, last)
	if !h.compute || last.Before(h.firstBeat) {
		return h.lastBeat
	}
	return last.Add(-last.Sub(h.firstBeat) % c.cfg.ReportInterval)
}

// ControllerBeat returns the last heartbeat of the controller's services that has reached the database.
func (c *Cloud) ControllerBeat() time.Time {
	defer c.look()()
	last := c.now
	if c.writes.frozen {
		last = c.locked
	}
	return seconds(last.Truncate(c.cfg.ReportInterval))
}

func (c *Cloud) shown(h *host) time.Time {
	if beat := c.beat(h); beat.After(h.updated) {
		return beat
	}
	return h.updated
}

// checkChange refuses a change that Nova accepts for no service.
func checkChange(s nova.ServiceChange) error {
	switch {
	case s.Status == nil && s.ForcedDown == nil:
		return Refuse(400, "No updates were requested. Fields 'status' or 'forced_down' should be specified.")
	case s.DisabledReason != nil && *s.DisabledReason == "":
		return Refuse(400, "Invalid input for field/attribute disabled_reason. Value: . '' is too short")
	case s.Status == nil:
		return nil
	case *s.Status == "enabled" && s.DisabledReason != nil:
		return Refuse(400, "Specifying 'disabled_reason' with status 'enabled' is invalid.")
	case *s.Status != "enabled" && *s.Status != "disabled":
		return Refuse(400, "Invalid input for field/attribute status. Value: %s. "+
			"'%[1]s' is not one of ['enabled', 'disabled']", *s.Status)
	}
	return nil
}

// SetService changes the service of a host, as update in nova/api/openstack/compute/services.py does from 2.53 on. That
// moves updated_at, too, without a heartbeat (seen on Nova 26.2).
func (c *Cloud) SetService(name string, change nova.ServiceChange) error {
	defer c.lock()()
	h := c.host(name)
	if h == nil {
		return Refuse(404, "Service could not be found.")
	}
	if err := checkChange(change); err != nil {
		return err
	}
	if change.ForcedDown != nil && !*change.ForcedDown && !c.cfg.ForcesUpUnchecked {
		if err := c.mayForceUp(h); err != nil {
			return err
		}
	}
	if change.Status != nil {
		h.enabled, h.reason = *change.Status == "enabled", ""
		if !h.enabled && change.DisabledReason != nil {
			h.reason = *change.DisabledReason
		}
	}
	if change.ForcedDown != nil {
		h.forced = *change.ForcedDown
	}
	h.updated = c.now
	return nil
}

// mayForceUp refuses while an evacuation from the host is done and the host's nova-compute has not started since. Nova
// refuses even if the host is not forced down.
func (c *Cloud) mayForceUp(h *host) error {
	for _, m := range c.migrations {
		if m.Kind == Evacuation && m.Source == h.name && m.Status == nova.StatusDone && !m.of.deleted {
			return Refuse(400, "Unable to force up host %s as `done` evacuation migration records remain associated "+
				"with the host. Ensure the compute service has been restarted, allowing these records to move to "+
				"`completed` before retrying this request.", h.name)
		}
	}
	return nil
}
