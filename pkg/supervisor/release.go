package supervisor

import (
	"cmp"
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
)

// This file lets the nova-compute of an evacuated host start, once package lifecycle has decided that it may.

// isQueueHarmless reports whether the queue of a host that was just evacuated is known to hold nothing that blocks a start.
// It lets a command in a shell release the host, since no supervisor may follow it. Otherwise admit has to.
func (e *evacuator) isQueueHarmless(host string) bool {
	services, err := e.s.Nova.Services(e.ctx)
	if err != nil {
		return false
	}
	directory, r := e.s.facts.Directory(services), e.current()
	cause, _, err := e.s.inbound.QueuedRebuild(e.ctx, host, directory)
	if err == nil && cause.IsZero() && !e.purged {
		cause, err = e.s.queues.QueuedRPC(e.ctx, r, directory.Of(r).Service, new(nova.Migration))
	}
	return err == nil && cause.IsZero()
}

// powerOn powers the claimed host on and releases the claim. host is its name in Nova, and ifOff is as in
// lifecycle.Step. It is idempotent: if this supervisor dies, another one repeats it.
func (c *claim) powerOn(host string, ifOff record.Message) {
	node, again := c.node(), c.stored().Power != record.PowerOff
	purged := false
	if !again {
		var empty bool
		if empty, purged = c.purgeBeforeStart(host); !empty {
			c.release(sameGeneration, func(*record.Record) {})
			return
		}
	}
	err := cmp.Or(context.Cause(c.ctx), c.s.facts.CheckQuorum())
	if err == nil {
		why := "its instances have moved"
		if c.stored().IsColdStart() {
			why = "it was fenced at a cold start"
		}
		c.log.Info(why + ": powering the host on")
		err = c.s.Cluster.On(c.ctx, node)
	}
	message, interrupted := wasPoweredOn(node), err != nil && c.ctx.Err() != nil
	if err != nil {
		c.log.Warnf("power the host on: %v", err)
		message = powerOnError(c.stored().Record, err)
	}
	// If the host's fencing level includes the hook, the hook has already recorded that the host is on.
	c.release(sameGeneration, func(r *record.Record) {
		if err == nil {
			*r, _ = r.WithPowerSeen(record.PowerOn, c.s.Now())
		}
		if err == nil && !again { // planPowerOn has checked the conditions of a start
			checksAgain := c.s.Broker != nil || c.s.keepsOldDisks(*r) && c.s.prover.HasProven(r.Host)
			keepsGate := r.Unreleased && checksAgain && c.s.role.outlastsBoots()
			markReleased(r, purged)
			r.Unreleased = keepsGate // a boot takes minutes, so a gate waits for one more purge, and for new proofs
		}
		// An interruption says nothing about the fence device, and the next claim repeats the power-on.
		if !again && !interrupted && !r.OnHold() && (r.Skipped == 0 || err != nil) {
			r.Status = record.Join(message, ifOff)
		}
	})
}

// releaseGate lets the nova-compute of the claimed host start, and releases the claim. host is its name in Nova.
func (c *claim) releaseGate(host string) {
	c.outwaitPurges()
	empty, purged := false, false
	if c.ctx.Err() == nil { // otherwise the wait was cut short
		empty, purged = c.purgeBeforeStart(host)
	}
	if !empty {
		c.release(sameGeneration, func(*record.Record) {})
		return
	}
	released := c.release(sameGeneration, func(r *record.Record) {
		markReleased(r, purged)
		if r.Status.Reason == record.ReasonQueuedRPC || r.Status.Reason == record.ReasonPurgePending {
			r.Status = record.Join(lifecycle.NotStarted(host), lifecycle.InstancesWait(*r))
		}
	})
	if released {
		c.log.Info("its nova-compute may start: a gate on the host opens now")
	}
}

// markReleased opens the gate in a record. It keeps the supervisor's own purge, and an operator's confirmation of one.
func markReleased(r *record.Record, purged bool) {
	if purged || r.PurgeDue && r.Request == record.RequestAdmit {
		*r = r.Purged()
	}
	r.Unreleased, r.PurgeDue = false, false
}
