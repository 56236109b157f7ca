package supervisor

import (
	"cmp"
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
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
	cause, _, err := e.s.inbound.QueuedRebuild(e.ctx, host, facts.Snapshot{Directory: directory})
	if err == nil && cause.IsZero() && !e.purged {
		cause, err = e.s.queues.QueuedRPC(e.ctx, r, directory.Of(r).Service, new(nova.Migration))
	}
	return err == nil && cause.IsZero()
}

// powerOn powers on the claimed host, which is recorded as off, and releases the claim. before is its record from
// before the claim, host its name in Nova, and ifOff is as in lifecycle.Step. If this supervisor dies, another one
// repeats the power-on.
func (c *claim) powerOn(before record.Record, host string, ifOff record.Message) {
	empty, purged := c.purgeBeforeStart(host)
	if !empty {
		c.release(sameGeneration, func(r *record.Record) { *r = r.AfterFailedPowerOn(before) })
		return
	}
	why := "its instances have moved"
	if c.stored().IsColdStart() {
		why = "it was fenced at a cold start"
	}
	c.log.Info(why + ": powering the host on")
	err := c.switchOn()
	message, interrupted := wasPoweredOn(c.node()), err != nil && c.ctx.Err() != nil
	if err != nil {
		message = powerOnError(c.stored().Record, err)
	}
	// If the host's fencing level includes the hook, the hook has already recorded that the host is on.
	c.release(sameGeneration, func(r *record.Record) {
		if err != nil {
			*r = r.AfterFailedPowerOn(before)
		} else { // planPowerOn has checked the conditions of a start
			*r, _ = r.WithoutPowerOnRequest().WithPowerSeen(record.PowerOn, c.s.Now())
			checksAgain := c.s.Broker != nil || c.s.proofs.KeepsOldDisks(*r) && c.s.prover.HasProven(r.Host)
			keepsGate := r.Unreleased && checksAgain && c.s.role.outlastsBoots()
			markReleased(r, purged)
			r.Unreleased = keepsGate // a boot takes minutes, so a gate waits for one more purge, and for new proofs
		}
		// An interruption says nothing about the fence device, and the next claim repeats the power-on.
		if !interrupted && !r.OnHold() && (r.Skipped == 0 || err != nil) {
			r.Status = record.Join(message, ifOff)
		}
	})
}

// powerOnLate powers on the claimed host, which is recorded as on, and releases the claim. before is as for powerOn.
func (c *claim) powerOnLate(before record.Record) {
	powerErr := c.switchOn()
	c.releaseKeepingAge(sameGeneration, func(r *record.Record) {
		if powerErr != nil {
			*r = r.AfterFailedPowerOn(before)
			return
		}
		*r = r.WithoutPowerOnRequest()
	})
}

// switchOn has the cluster power the claimed host on, and logs a failure.
func (c *claim) switchOn() error {
	err := cmp.Or(context.Cause(c.ctx), c.s.facts.CheckQuorum())
	if err == nil {
		err = c.s.Cluster.On(c.ctx, c.node())
	}
	if err != nil {
		c.log.Warnf("power the host on: %v", err)
	}
	return err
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
