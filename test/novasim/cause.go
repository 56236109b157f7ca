package novasim

import (
	"fmt"
	"slices"
	"time"
)

// Cause is the event to which a change in the cloud goes back: a request to Nova's API, or the start of a
// nova-compute. It follows the request through the conductor, the queues and each later step. The zero Cause is that of
// the cloud's initial state.
type Cause struct {
	// Action is Nova's name of the request, such as evacuate or start, or one of the constants below. Instance is
	// the one that it is for.
	Action, Instance string
	// Request is the request's id, if it has one. Accepted is when Nova accepted it.
	Request  string
	Accepted time.Time
	// Host is set if a starting nova-compute made the change, by itself or for a message in its queue. Started is when
	// that nova-compute started.
	Host    string
	Started time.Time
	// Queued is when the message entered that queue. It is zero if the message did not wait.
	Queued time.Time
}

// The actions that are no requests to Nova.
const (
	// ComputeStart is what a nova-compute does at its start without a message, up to its first power sync.
	ComputeStart = "compute start"
	// VirshDestroy is an operator's removal of a guest.
	VirshDestroy = "virsh destroy"
	// MonitorRemoval is an instance monitor's.
	MonitorRemoval = "a monitor's removal"
)

func (c Cause) String() string {
	switch {
	case c.Action == "":
		return "no known event"
	case c.Action == ComputeStart:
		return "the start of nova-compute on " + c.Host
	case c.Host != "":
		return fmt.Sprintf("%s, queued for %s for %v", c.Action, c.Host, c.Started.Sub(c.Queued).Round(time.Second))
	}
	return c.Action
}

// Causes are the events that have last harmed an instance in some way, even if it has recovered since.
type Causes struct {
	// DiskDeleted are the event that removed its disk from its host, and its latest evacuation before that.
	DiskDeleted []Cause
	// Failed put it in error, and Stopped had the power sync stop it.
	Failed, Stopped Cause
	// Started started its latest guest. Asked is the latest request, other than an evacuation, that gave it a task.
	Started, Asked Cause
	// Dropped is the latest request whose message the broker has dropped.
	Dropped Cause
	// Evacuated is its latest evacuation.
	Evacuated Cause
}

// Causes returns the events that have led to an instance's state.
func (c *Cloud) Causes(id string) Causes {
	defer c.look()()
	if i := c.byID[id]; i != nil {
		return i.causes
	}
	return Causes{}
}

// EarlyDeletions returns the harm of the kind DeletedEarly. Report omits it, since the instance may still arrive.
func (c *Cloud) EarlyDeletions() []Breach {
	defer c.look()()
	return slices.Clone(c.earlyDeletions)
}

// because attributes all changes to a cause, until restore is called.
func (c *Cloud) because(cause Cause) (restore func()) {
	was := c.cause
	c.cause = cause
	return func() { c.cause = was }
}

// keepCause returns a step that runs later, with the present cause.
func (c *Cloud) keepCause(step func()) func() {
	cause := c.cause
	return func() {
		defer c.because(cause)()
		step()
	}
}

// deleteCopy removes the guest and the disk of an instance from a host.
func (c *Cloud) deleteCopy(i *instance, h *host) {
	had := h.disks[i.id]
	delete(h.guests, i.id)
	delete(h.disks, i.id)
	if !had || i.deleted || i.host != h.name {
		return
	}
	i.causes.DiskDeleted = []Cause{c.cause, i.causes.Evacuated}
	if len(c.guestsOf(i)) == 0 {
		c.earlyDeletions = append(c.earlyDeletions, Breach{Kind: DeletedEarly, Instance: i.id, At: c.now.UTC(),
			What: "its only copy is deleted on " + h.name, Causes: i.causes.DiskDeleted})
	}
}
