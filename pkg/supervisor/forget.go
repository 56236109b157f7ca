package supervisor

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file carries out an operator's forget.

var errPartlyEvacuated = errors.New("its evacuation has begun, and has not ended")

// forget deletes the record of the claimed host. The host remains disabled in Nova, but with an operator's reason in
// place of the marker, so that no supervisor restores the record.
func (c *claim) forget() {
	switch err := c.deleteForgotten(); {
	case err == nil:
		c.log.Info("an operator has asked to forget the host: its record is deleted")
	case errors.Is(err, errPartlyEvacuated):
		c.log.Warnf("the host is not forgotten: %v", err)
		c.release(sameGeneration, func(r *record.Record) {
			*r = r.WithRequest("", c.s.Now()).Released(false, c.s.Now())
			r.Status = record.Join(notForgotten(*r))
		})
	default:
		c.log.Warnf("forget the host: %v; retrying", err)
		c.release(anyGeneration, func(r *record.Record) { *r = r.Released(false, c.s.Now()) })
	}
}

func (c *claim) deleteForgotten() error {
	ctx := context.WithoutCancel(c.ctx)
	services, err := c.s.Nova.Services(ctx)
	if err != nil {
		return err
	}
	m := c.s.facts.Directory(services).Of(c.stored().Record)
	if m.State != hostname.Unique {
		return c.deleteRecord()
	}
	// The command has checked this too. But a dead owner's request may have taken effect since.
	if c.stored().Unfinished() {
		hasBegun, err := nova.IsPartlyEvacuated(ctx, c.s.Nova, m.Service.Host)
		if err != nil {
			return err
		}
		if hasBegun {
			return errPartlyEvacuated
		}
	}
	if err := c.dismissGuests(m.Service); err != nil {
		return err
	}
	if m.Service.Marked() {
		if err := c.disown(m.Service); err != nil {
			return err
		}
	}
	return c.deleteRecord()
}

// notForgotten is the status of a record from which the request to forget its host was removed.
func notForgotten(r record.Record) record.Message {
	const problem = "The host is not forgotten, because its evacuation has begun."
	if r.OnHold() {
		m := record.OperatorHoldMessage(r.Host, "")
		m.Problem = problem
		return m
	}
	return record.NoActionNeeded(record.ReasonAwaitingOwner, problem, "The evacuation continues.")
}
