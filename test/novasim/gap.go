package novasim

import (
	"slices"
	"time"
)

// This file has what follows the silent death of a controller that runs a conductor and a node of RabbitMQ, as
// TestControlPlaneFails shows it on Nova 26 and 31. The API is back within seconds, and messaging only minutes later.

// Fate is what becomes of an evacuation request in a Gap.
type Fate int

// The fates.
const (
	// Passes: it meets only living services.
	Passes Fate = iota
	// Rejected: RabbitMQ does not take it, and nova-api answers with MessageDeliveryFailure.
	Rejected
	// Vanishes: nova-api answers with 200, and no conductor gets it.
	Vanishes
	// DiesInConductor: the dead conductor has written its event. With DiesScheduled it has a destination, too.
	DiesInConductor
	DiesScheduled
	// Dropped: its destination cannot write its first event, and clears the task. With DroppedAfterEvent, only the
	// answer to that write is lost.
	Dropped
	DroppedAfterEvent
	// Redelivered: a dead connection holds it until the gap ends.
	Redelivered
	// HeldByAPI: a proxy answers with 504, and nova-api delivers it after Gap.Delay.
	HeldByAPI
	// HeldByConductor: a living conductor has written its event, and continues after Gap.Delay.
	HeldByConductor
	// HeldBeforeEvent: a living conductor waits for a dead connection to its database, and writes its event only after
	// Gap.Delay. That took up to a quarter of an hour on Nova 26.2 behind HAProxy.
	HeldBeforeEvent
	// Late: nova-api answers with 200, and it arrives after Gap.Delay. With Twice, a copy follows half a minute later.
	Late
	Twice
)

// Gap is the time after a controller's death in which Nova's messaging is unreliable.
type Gap struct {
	// Conductor is the one of Config.Conductors that has died.
	Conductor     string
	Length, Delay time.Duration
	// Fate decides about a request. underWay is true if Nova had accepted it before the death. It must not call the
	// cloud.
	Fate func(request string, underWay bool) Fate
	// FirstFateAfter is the fate of each instance's first request, if that is sent after the gap has ended.
	FirstFateAfter Fate
}

type gap struct {
	Gap
	began, ends time.Time
}

// BeginGap has a controller die. If a gap is open, that one lasts longer.
func (c *Cloud) BeginGap(g Gap) {
	defer c.lock()()
	began := c.now
	if c.isInGap() {
		began = c.gap.began
	}
	c.gap = gap{g, began, c.now.Add(g.Length)}
	for _, i := range c.instances {
		for _, a := range i.attempts {
			if a.stage != scheduling || a.fate != Passes || len(a.action.events) > 0 {
				continue
			}
			if a.fate = g.Fate(a.action.Request, true); a.fate == DiesInConductor || a.fate == DiesScheduled {
				c.begin(a.action, "rebuild_server", g.Conductor)
			}
			if dest := c.choose(i, a.target); a.fate == DiesScheduled && dest != nil {
				dest.allocate(i)
			}
		}
	}
}

func (c *Cloud) isInGap() bool { return c.now.Before(c.gap.ends) }

// livingConductor returns the host of a conductor that the last gap has spared.
func (c *Cloud) livingConductor() string {
	return c.cfg.Conductors[slices.IndexFunc(c.cfg.Conductors, func(host string) bool { return host != c.gap.Conductor })]
}

// publish sends an accepted evacuation to the conductors, and returns the answer that its client gets.
func (c *Cloud) publish(a *attempt) error {
	if c.isInGap() {
		a.fate = c.gap.Fate(a.action.Request, false)
	} else if len(a.instance.attempts) == 1 {
		a.fate = c.gap.FirstFateAfter
	}
	c.after(c.cfg.ScheduleTime, func() { c.route(a) })
	switch a.fate {
	case Rejected:
		return Refuse(500, "Unexpected API Error. <class 'oslo_messaging.exceptions.MessageDeliveryFailure'>")
	case HeldByAPI:
		return Refuse(504, "The server didn't respond in time.")
	}
	return nil
}

// route is RabbitMQ.
func (c *Cloud) route(a *attempt) {
	deliver := func() { c.conductor.through(func() { c.writes.through(func() { c.conduct(a) }) }) }
	switch a.fate {
	case Rejected, Vanishes, DiesInConductor, DiesScheduled:
		a.stage = over
	case Redelivered:
		c.after(max(c.gap.ends.Sub(c.now), 0), deliver)
	case HeldByAPI, HeldBeforeEvent:
		c.hold(a, deliver)
	case Late:
		c.after(c.gap.Delay, deliver)
	case Twice:
		duplicate := *a
		duplicate.fate = Late
		c.after(c.gap.Delay, deliver)
		c.after(30*time.Second, func() { c.route(&duplicate) })
	default:
		deliver()
	}
}

// hold has a living service keep a request in its memory for Gap.Delay, and then go on with it.
func (c *Cloud) hold(a *attempt, goOn func()) {
	a.isHeld = true
	c.after(c.gap.Delay, func() {
		if a.isHeld {
			a.isHeld = false
			goOn()
		}
	})
}

// RestartControllers restarts each nova-api and nova-conductor, which ends the requests that they hold.
func (c *Cloud) RestartControllers() {
	defer c.lock()()
	for _, i := range c.instances {
		for _, a := range i.attempts {
			if a.isHeld {
				a.isHeld, a.stage = false, over
			}
		}
	}
}

// Redeliver has a conductor take a copy of an instance's last evacuation request, and send it to a host.
func (c *Cloud) Redeliver(id, host string) error {
	defer c.lock()()
	i, err := c.instance(id)
	if err != nil {
		return err
	}
	if len(i.attempts) == 0 {
		return Refuse(400, "Instance %s has had no evacuation.", id)
	}
	last := i.attempts[len(i.attempts)-1]
	c.route(&attempt{instance: i, target: host, vmState: last.vmState, record: last.record, action: last.action,
		cause: last.cause})
	return nil
}

// revertTask ends an attempt as reverts_task_state does after a timeout (nova/compute/manager.py).
func (c *Cloud) revertTask(a *attempt) {
	if a.fate == DroppedAfterEvent {
		c.begin(a.action, "compute_rebuild_instance", a.dest.name)
	}
	c.after(c.cfg.RPCTimeout, func() {
		a.stage = over
		a.instance.taskState, a.instance.updated = "", c.now
	})
}

// heardUntil returns until when the heartbeats of a host have reached the database, as of a moment. In a gap, a single
// one gets through whenever the one before has timed out. The hosts recover one after the other.
func (c *Cloud) heardUntil(h *host, at time.Time) time.Time {
	turn := time.Duration(h.number%3) * c.cfg.ReportInterval
	if at.Before(c.gap.began) || !at.Before(c.gap.ends.Add(-turn)) {
		return at
	}
	return at.Add(-at.Sub(c.gap.began) % (c.cfg.RPCTimeout + c.cfg.ReportInterval + turn))
}
