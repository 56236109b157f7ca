package supervisor

import (
	"context"
	"errors"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// dismissGuests stops, in Nova, the instances whose guests a boot has left off on a host that is to be forgotten. The
// monitors find such guests in Nova alone, and would name or start them again as soon as the record is gone. A stop on
// request tells every supervisor, also after its restart, that they are meant to be off.
func (c *claim) dismissGuests(service nova.Service) error {
	r := c.stored().Record
	if !r.StartsAllGuests() || !r.AwaitsGuests() || !service.Up || service.OutOfService() {
		return nil
	}
	servers, err := c.s.Nova.Servers(c.ctx, service.Host)
	if err != nil {
		return err
	}
	outage := c.s.facts.FencingTime(r, service).Assumed()
	for _, i := range servers {
		switch err := c.dismiss(i.ID, outage); {
		case nova.IsRefusal(err), errors.Is(err, nova.ErrNotFound):
			c.logAbout(i).Warnf("mark it as stopped: %v", err)
		case err != nil:
			return err
		}
	}
	return nil
}

// dismiss stops an instance if the outage has left its guest off. It reads the instance anew, because its user may have
// started it since the listing.
func (c *claim) dismiss(id string, outage history.FencingTime) error {
	i, err := c.s.Nova.Server(c.ctx, id)
	if err != nil || i.TaskState != "" {
		return err
	}
	actions, err := c.s.Nova.Actions(c.ctx, id)
	if err != nil || !history.LeftOff(i, actions, outage) {
		return err
	}
	if runs, err := c.s.Nova.IsGuestRunning(c.ctx, id); runs || err != nil {
		return err
	}
	if err := c.s.facts.CheckQuorum(); err != nil {
		return err
	}
	ctx := context.WithoutCancel(c.ctx)
	if i.VMState == "stopped" { // Nova refuses to stop it in that state
		if err := c.s.Nova.Reset(ctx, id, "active"); err != nil {
			return err
		}
	}
	if err := c.s.Nova.Stop(ctx, id); err != nil {
		return err
	}
	c.logAbout(i).Info("it stays off, and is marked as stopped")
	return nil
}
