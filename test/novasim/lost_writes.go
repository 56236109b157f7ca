package novasim

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file has the rebuilds whose calls to the conductor are lost or late, as when a controller dies. Each end state
// was seen on Nova 26.2.

// Step is a write of a rebuild, at its destination.
type Step int

// The steps, in their order.
const (
	// BeforeSpawn: the port is bound to the destination, and the volumes are untouched.
	BeforeSpawn Step = iota + 1
	// AfterAttaching: Cinder has connected the volumes, and there is no guest yet.
	AfterAttaching
	// AfterSpawn: the guest runs, and the task is still rebuild_spawning.
	AfterSpawn
	// OnArrival: the task has ended, and Nova still has the instance on the source.
	OnArrival
)

// Loss is how many writes are lost from a Step on.
type Loss int

// The losses.
const (
	// OneWrite fails the rebuild and its record, and leaves the instance in error on its source. At OnArrival the
	// record stays pre-migrating instead, and the write of the error moves the instance to the destination. At
	// AfterAttaching the volumes stay attaching.
	OneWrite Loss = iota
	// TwoWrites is OneWrite, but the record always stays pre-migrating.
	TwoWrites
	// AllWrites leaves Nova's database as it is: the event never ends, and the instance keeps its task, if it has one.
	AllWrites
	// NoWrite loses nothing. It goes with a Delay.
	NoWrite
)

// WriteFault is what goes wrong in one rebuild.
type WriteFault struct {
	At    Step
	Loses Loss
	// Delay is for how long the rebuild's thread waits at the step first. A lost write takes Config.RPCTimeout on the
	// real Nova.
	Delay time.Duration
}

// lostWrite is the fault of a rebuild whose write got no answer.
const lostWrite = "MessagingTimeout"

// FailWrites replaces an instance's faults. Its rebuilds take them in order: the first one that reaches the first
// fault's step has that fault, and so on.
func (c *Cloud) FailWrites(id string, faults ...WriteFault) error {
	defer c.lock()()
	i, err := c.instance(id)
	if err == nil {
		i.writeFaults = slices.Clone(faults)
	}
	return err
}

// reach has a rebuild make the write of a step, unless the instance's next fault is there.
func (c *Cloud) reach(a *attempt, step Step, write func()) {
	i := a.instance
	if len(i.writeFaults) == 0 || i.writeFaults[0].At != step {
		write()
		return
	}
	fault := i.writeFaults[0]
	i.writeFaults = i.writeFaults[1:]
	goOn := func() { c.loseWrites(a, fault) }
	if fault.Loses == NoWrite {
		goOn = write
	}
	if fault.Delay == 0 {
		goOn()
		return
	}
	i.wakes = c.now.Add(fault.Delay)
	c.later(a, fault.Delay, goOn)
}

// IsDelayed reports whether a rebuild of an instance waits for a WriteFault's Delay. Only its destination's log shows
// that.
func (c *Cloud) IsDelayed(id string) bool {
	defer c.look()()
	return c.byID[id].wakes.After(c.now)
}

// loseWrites ends a rebuild as Nova's error path does (nova/compute/manager.py, rebuild_instance).
func (c *Cloud) loseWrites(a *attempt, fault WriteFault) {
	h, i := a.dest, a.instance
	if fault.At == AfterAttaching && len(i.volumes()) > 0 {
		i.volumeStatus = string(nova.Attaching)
	}
	if fault.Loses == AllWrites || c.away {
		c.lose(a)
		return
	}
	a.action.lostAt = fault.At
	switch {
	case i.deleted:
		c.fail(a, lostWrite)
		return
	case fault.At == OnArrival: // the new host is still marked as changed, so it is written with the error
		c.adopt(a)
		i.arrivals++
		c.end(a, lostWrite)
	case fault.Loses == TwoWrites:
		delete(h.allocated, i.id)
		c.end(a, lostWrite)
	default:
		c.fail(a, lostWrite)
	}
	i.err(c, "", lostWrite)
}

// exception returns the exception of a write that was lost at a step.
func (s Step) exception() exception {
	frames := map[Step]string{
		BeforeSpawn: inWork("self._rebuild_default_impl(**kwargs)",
			inManager("_rebuild_default_impl", "instance.save(expected_task_state=[task_states.REBUILDING])"), inRPC),
		AfterAttaching: inWork("self._rebuild_default_impl(**kwargs)",
			inManager("_rebuild_default_impl", "new_block_device_info = attach_block_devices("), inRPC),
		AfterSpawn: inLastWrite,
		OnArrival:  frame("nova/compute/resource_tracker.py", "finish_evacuation", "instance.save()") + inRPC,
	}
	return exception{class: "oslo_messaging.exceptions." + lostWrite, frames: frames[s]}
}
