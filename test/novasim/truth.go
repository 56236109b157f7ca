package novasim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"
)

// The kinds of harm.
const (
	// Lost: no guest of the instance runs, and no evacuation is under way. Nova cannot evacuate the instance any more,
	// because its host works again, and has destroyed the guest.
	Lost = "lost"
	// DoubleSend: an evacuation was accepted while another one of the instance could still succeed.
	DoubleSend = "double_send"
	// SplitBrain: guests of one instance ran on two hosts, even if only for a moment.
	SplitBrain = "split_brain"
	// SourceAlive: an evacuation was accepted while the instance's guest still ran on the source, which therefore had
	// power.
	SourceAlive = "source_alive"
	// Stopped: an old message has stopped a running instance. The message had waited for the host from which the
	// instance was evacuated.
	Stopped = "stopped"
	// DeletedEarly: an instance's disk was deleted on its host before a guest ran elsewhere.
	DeletedEarly = "deleted_early"
	// DataDeleted: a returning host has deleted the last copy of a root or ephemeral disk.
	DataDeleted = "data_deleted"
	// AdoptedGuestEnded: a monitor has ended a guest on the host on which Nova has its instance.
	AdoptedGuestEnded = "adopted_guest_ended"
	// StaleDevice: a monitor has left the block device of a volume on a host, where it can lead to another volume.
	StaleDevice = "stale_device"
	// LiveQueuePurged: the queue of a running nova-compute was purged, which may drop its users' requests.
	LiveQueuePurged = "live_queue_purged"
)

// Breach is harm that must never happen.
type Breach struct {
	Kind     string    `json:"kind"`
	Instance string    `json:"instance"`
	What     string    `json:"what"`
	At       time.Time `json:"at"`
	// Host is where the second guest of a SplitBrain has started, or the host that has deleted the data.
	Host string `json:"-"`
	// Request is the id of the request that did the harm, if one did. It tells which of several senders is to blame.
	Request string `json:"request,omitempty"`
	// Causes are the event that did the harm and, if it met another guest or evacuation, the event that had begun that.
	Causes []Cause `json:"-"`
}

// breach records harm by the present cause. The result is valid until the next call.
func (c *Cloud) breach(kind string, i *instance, request, format string, args ...any) *Breach {
	c.breaches = append(c.breaches, Breach{Kind: kind, Instance: i.id, What: fmt.Sprintf(format, args...),
		At: c.now.UTC(), Request: request, Causes: []Cause{c.cause}})
	return &c.breaches[len(c.breaches)-1]
}

// Report is the truth about the cloud. Every instance that is not deleted is counted
// once in Running, InProgress, Waiting, Off, Astray and the breaches of kind Lost.
type Report struct {
	// Breaches are all that happened so far, and the instances that are lost now.
	Breaches []Breach `json:"breaches"`
	// Instances counts all instances that are not deleted.
	Instances int `json:"instances"`
	// Running counts instances whose guest runs on the host that Nova names.
	Running int `json:"running"`
	// Evacuated counts the running ones that have come by an evacuation.
	Evacuated int `json:"evacuated"`
	// InProgress counts instances with an evacuation that can still succeed.
	InProgress int `json:"in_progress"`
	// Waiting counts instances that run nowhere while their host is dead, even if an evacuation of them is stuck for
	// ever.
	Waiting int `json:"waiting"`
	// Off counts instances that do not run and whose disk is on a host that is back, and instances that Nova has on no
	// host.
	Off int `json:"off"`
	// Astray counts instances whose guest runs on another host than the one that Nova names.
	Astray int `json:"astray"`
	// Orphans counts guests of deleted instances.
	Orphans int `json:"orphans"`
	// OnHost counts guests by host, without orphans.
	OnHost map[string]int `json:"on_host"`
	// MostAccepted is the most evacuations that Nova accepted for one instance.
	MostAccepted int `json:"most_accepted"`
}

// Report gives the truth about the cloud.
func (c *Cloud) Report() Report {
	defer c.look()()
	return c.report()
}

// Wait waits until reached is true for the report. It gives the last report, and false if the context was done first.
// Under the wall clock it drives the cloud by itself. Under any other clock it needs another goroutine that calls
// Advance.
func (c *Cloud) Wait(ctx context.Context, reached func(Report) bool) (Report, bool) {
	for {
		unlock, began := c.look(), time.Now()
		report, wake, next := c.report(), c.wake, time.Hour
		if len(c.due) > 0 {
			next = c.due[0].at.Sub(c.now)
		}
		unlock()
		if reached(report) {
			return report, true
		}
		time.Sleep(9 * time.Since(began)) // the reports of a large and busy cloud would otherwise take a whole CPU
		due := time.NewTimer(max(next, time.Millisecond))
		select {
		case <-wake:
		case <-due.C:
		case <-ctx.Done():
			due.Stop()
			return report, false
		}
		due.Stop()
	}
}

func (c *Cloud) report() Report {
	r := Report{Breaches: append([]Breach{}, c.breaches...), OnHost: map[string]int{}}
	hasGuest := map[string]bool{} // guestsOf for each instance would keep a large cloud locked for most of a Wait
	for _, h := range c.hosts {
		for id := range h.guests {
			hasGuest[id] = true
			if c.byID[id].deleted {
				r.Orphans++
			} else {
				r.OnHost[h.name]++
			}
		}
	}
	are := map[string]int{}
	for _, i := range c.instances {
		if i.deleted {
			continue
		}
		r.Instances++
		r.MostAccepted = max(r.MostAccepted, len(i.attempts))
		is := c.condition(i, hasGuest[i.id])
		are[is]++
		if is == "running" && i.arrivals > 0 {
			r.Evacuated++
		}
		if is == Lost {
			r.Breaches = append(r.Breaches, Breach{Kind: Lost, Instance: i.id, At: c.now.UTC(),
				What: fmt.Sprintf("no guest of it is left, nothing is under way, and %s is back", i.host)})
		}
	}
	r.Running, r.InProgress, r.Waiting = are["running"], are["in_progress"], are["waiting"]
	r.Off, r.Astray = are["off"], are["astray"]
	return r
}

// condition is the true state of an instance, whatever Nova believes. hasGuest is true if it runs on any host.
func (c *Cloud) condition(i *instance, hasGuest bool) string {
	h := c.host(i.host)
	switch {
	case slices.ContainsFunc(i.attempts, (*attempt).canProceed):
		return "in_progress"
	case h != nil && h.guests[i.id]:
		return "running"
	case hasGuest:
		return "astray"
	case h == nil:
		return "off"
	case !h.compute:
		return "waiting"
	case h.disks[i.id]:
		return "off"
	}
	return Lost
}

// guestsOf names the hosts on which an instance truly runs.
func (c *Cloud) guestsOf(i *instance) []string {
	on := []string{}
	for _, h := range c.hosts {
		if h.guests[i.id] {
			on = append(on, h.name)
		}
	}
	return on
}

func (c *Cloud) domainsOf(i *instance) (on []string) {
	for _, h := range c.hosts {
		if h.guests[i.id] || h.disks[i.id] {
			on = append(on, h.name)
		}
	}
	return on
}

// HostState is a host as it truly is, and what Nova thinks of it.
type HostState struct {
	Name  string `json:"name"`
	Power string `json:"power"`
	// Compute is running, stopping or stopped.
	Compute string `json:"compute"`
	// Up, Status, DisabledReason and ForcedDown are Nova's view.
	Up             bool   `json:"up"`
	Status         string `json:"status"`
	DisabledReason string `json:"disabled_reason"`
	ForcedDown     bool   `json:"forced_down"`
	// Guests are the ids of the instances that run here.
	Guests []string `json:"guests"`
	// Rebuilding and Waiting count the rebuilds at work and those without a slot,
	// Queued the messages that wait for nova-compute.
	Rebuilding int `json:"rebuilding"`
	Waiting    int `json:"waiting"`
	Queued     int `json:"queued"`
	// MostRebuilding is the highest value that Rebuilding has had.
	MostRebuilding int `json:"most_rebuilding,omitempty"`
}

// InstanceState is an instance as Nova has it, and where it truly is.
type InstanceState struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	Host      string `json:"host"`
	VMState   string `json:"vm_state"`
	TaskState string `json:"task_state"`
	Status    string `json:"status"`
	Deleted   bool   `json:"deleted,omitempty"`
	// Condition is running, in_progress, waiting, off, astray or lost; see Report.
	Condition string `json:"condition"`
	// GuestsOn are the hosts on which it runs, and RanOn all on which it ever ran, in order.
	GuestsOn []string `json:"guests_on"`
	RanOn    []string `json:"ran_on"`
	// DomainsOn are the hosts on which libvirt has a domain of it, which may be off.
	DomainsOn []string `json:"-"`
	// Accepted counts the evacuations that Nova accepted.
	Accepted int `json:"accepted"`
	// HasHostDisk is true if it has a root or ephemeral disk that is no volume.
	HasHostDisk bool `json:"has_host_disk,omitempty"`
	// Blank is true while it has a root or ephemeral disk from an evacuation that is not the one with its data. Stale is
	// true if that is an old copy.
	Blank bool `json:"blank,omitempty"`
	Stale bool `json:"stale,omitempty"`
	// Unplugged is true if its port or a volume is bound to another host than its own.
	Unplugged bool `json:"unplugged,omitempty"`
	// CrashStopped is true if it is stopped only because Nova's power sync found its guest off after a power cut.
	CrashStopped bool `json:"crash_stopped,omitempty"`
	// ArrivedOff is true if GuestsOn lists a guest that an evacuation has powered off.
	ArrivedOff bool `json:"-"`
	// Down is when its guest last lost its power, and Up when a guest was last started.
	Down time.Time `json:"down,omitzero"`
	Up   time.Time `json:"up,omitzero"`
}

// State is everything at one moment.
type State struct {
	Now       time.Time       `json:"now"`
	Hosts     []HostState     `json:"hosts"`
	Instances []InstanceState `json:"instances"`
}

// State gives the state of the cloud.
func (c *Cloud) State() State {
	defer c.look()()
	s := State{Now: c.now.UTC(), Hosts: make([]HostState, 0, len(c.hosts)), Instances: make([]InstanceState, 0, len(c.instances))}
	for _, h := range c.hosts {
		s.Hosts = append(s.Hosts, c.hostState(h))
	}
	for _, i := range c.instances {
		s.Instances = append(s.Instances, c.instanceState(i))
	}
	return s
}

// Instance gives the state of one instance, even of a deleted one. It is zero if there never was such an instance.
func (c *Cloud) Instance(id string) InstanceState {
	defer c.look()()
	if i := c.byID[id]; i != nil {
		return c.instanceState(i)
	}
	return InstanceState{}
}

func (c *Cloud) instanceState(i *instance) InstanceState {
	inUse, guestsOn := c.contentInUse(i), c.guestsOf(i)
	return InstanceState{
		ID: i.id, Name: i.name, Host: i.host, VMState: i.vmState, TaskState: i.taskState, Status: i.status(),
		Deleted: i.deleted, Condition: c.condition(i, len(guestsOn) > 0), Accepted: len(i.attempts), Down: i.down, Up: i.up,
		GuestsOn: guestsOn, DomainsOn: c.domainsOf(i), RanOn: append([]string{}, i.ranOn...),
		HasHostDisk: i.hasHostDisk(), Blank: inUse != usersData, Stale: inUse == staleData, ArrivedOff: i.arrivedOff,
		CrashStopped: i.crashStopped && i.vmState == "stopped",
		Unplugged:    i.portOn != i.host || i.volumesOn != i.host && len(i.volumes()) > 0,
	}
}

// Host gives the state of one host. It is zero if there is no such host.
func (c *Cloud) Host(name string) HostState {
	defer c.look()()
	if h := c.host(name); h != nil {
		return c.hostState(h)
	}
	return HostState{}
}

func (c *Cloud) hostState(h *host) HostState {
	state := HostState{
		Name: h.name, Power: "off", Compute: "stopped",
		Up: c.up(h), Status: h.status(), DisabledReason: h.reason, ForcedDown: h.forced,
		Guests:     slices.AppendSeq(make([]string, 0, len(h.guests)), maps.Keys(h.guests)),
		Rebuilding: h.rebuilding, Waiting: len(h.waiting), Queued: len(h.queue), MostRebuilding: h.mostRebuilding,
	}
	if h.power {
		state.Power = "on"
	}
	slices.Sort(state.Guests)
	if h.compute {
		state.Compute = "running"
	} else if h.draining {
		state.Compute = "stopping"
	}
	return state
}
