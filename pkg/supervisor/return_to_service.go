package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// serviceUpdateTimeout is how long Nova may take to show a host as up, or as enabled, after it was told so.
const serviceUpdateTimeout = 2 * time.Minute

// admit lets a claimed host in. If that fails, it gives the claim back, and the record says why.
func (c *claim) admit() {
	err := c.returnToService()
	c.cancel(nil) // the loop leaves the record alone from here on
	if err == nil {
		return
	}
	if errors.Is(context.Cause(c.ctx), errLost) {
		c.log.Warn("stopped: the record has another owner now")
		return
	}
	c.log.Warnf("the host could not return to service: %v", err)
	c.release(anyGeneration, func(r *record.Record) {
		if !r.Unfinished() {
			r.Status = record.Join(notAdmitted(r.Host, err))
		}
		if errors.Is(err, nova.ErrRefused) {
			r.Request = ""
		}
	})
}

// returnToService undoes what Nova was told of the host, starts the instances that stayed there, and deletes the record. Each
// step follows from what Nova says at that moment. So another supervisor can continue after any step.
func (c *claim) returnToService() error {
	service, err := c.service()
	if err != nil {
		return err
	}
	told, _ := record.ParseMarker(service.DisabledReason)
	if service.ForcedDown {
		c.log.Info("the host is on again, and Nova has closed its evacuations: telling Nova that it is up")
		if err := c.forceUp(service); err != nil {
			return err
		}
	}
	if service, err = c.awaitService("is not up", func(s nova.Service) bool { return s.Up }); err != nil {
		return err
	}
	disabled := !service.Enabled
	if disabled && service.DisabledByUs() {
		if err := c.enable(service); err != nil {
			return err
		}
	}
	fencing := c.fenced(history.ClockOf(c.s.Nova.Skew()), told)
	if err := c.clearReplayed(service.Host, fencing); err != nil {
		return err
	}
	down, err := c.restart(service.Host, fencing)
	if err != nil {
		return err
	}
	if len(down) > 0 {
		for _, i := range down {
			c.log.WithField("instance", i.ID).Warn(i.why)
		}
		c.log.Warnf("the host is back, and its record stays; instances that are off: %d", len(down))
		return c.update(sameGeneration, func(r *record.Record) {
			*r = r.Returned("", c.s.Now())
			r.Failed, r.Request, r.Status = len(down), "", record.Join(instancesOff(r.Host, down))
		})
	}
	if err := c.deleteRecord(); err != nil {
		return err
	}
	if disabled && !service.DisabledByUs() {
		c.log.Infof("the host is back; it stays disabled, as an operator wants it (%q)", service.DisabledReason)
	} else {
		c.log.Info("the host is back in service")
	}
	return nil
}

func (c *claim) enable(service nova.Service) error {
	if err := c.s.CheckQuorum(); err != nil {
		return err
	}
	if err := c.s.Nova.Enable(context.WithoutCancel(c.ctx), service); err != nil {
		return err
	}
	_, err := c.awaitService("is not enabled", func(s nova.Service) bool { return s.Enabled })
	return err
}

// forceUp tells Nova that the host is up. If the answer is lost, it waits until the request cannot take effect any
// more: a late one would undo what the next fencing of the host tells Nova.
func (c *claim) forceUp(service nova.Service) error {
	if err := c.s.CheckQuorum(); err != nil {
		return err
	}
	err := c.s.Nova.ForceUp(context.WithoutCancel(c.ctx), service)
	if !errors.Is(err, nova.ErrUnknownOutcome) {
		return err
	}
	time.Sleep(c.s.Policy.APITimeout)
	return err
}

// clearForcedDown clears forced_down of a claimed host that is disabled, and gives the claim back.
func (c *claim) clearForcedDown() {
	service, err := c.service()
	if err == nil && service.ForcedDown && !service.Enabled {
		err = c.forceUp(service)
	}
	if err != nil {
		c.log.Warnf("clear forced_down: %v. If TripleO's check-run-nova-compute waits for that, remove "+
			"/var/lib/nova/instanceha/enabled on the host, and restart nova-compute", err)
	}
	c.release(anyGeneration, func(*record.Record) {})
}

func (c *claim) service() (nova.Service, error) {
	services, err := c.s.Nova.Services(c.ctx)
	if err != nil {
		return nova.Service{}, err
	}
	m := c.s.cloud(services).Of(c.stored().Record)
	return m.Service, m.Err()
}

// awaitService waits until Nova shows the host's service as it should be: until is returns true. not says in the
// error what the service lacks.
func (c *claim) awaitService(not string, is func(nova.Service) bool) (service nova.Service, err error) {
	end := c.s.Now().Add(serviceUpdateTimeout)
	for range every(c.ctx, time.Second, immediately) {
		service, err = c.service()
		if err == nil && is(service) {
			return service, nil
		}
		if err != nil && !errors.Is(err, nova.ErrNotSent) && !errors.Is(err, nova.ErrAnswered) &&
			!errors.Is(err, nova.ErrUnknownOutcome) {
			return service, err
		}
		if c.s.Now().After(end) {
			if err == nil {
				err = fmt.Errorf("its nova-compute %s %v after Nova was told so", not, serviceUpdateTimeout)
			}
			return service, err
		}
	}
	return service, context.Cause(c.ctx)
}

// powerOn powers a claimed host on, and gives the claim back. If this supervisor dies, another one does it
// again: twice does no harm.
func (c *claim) powerOn() {
	node, again := c.node(), c.stored().Power != record.PowerOff
	err := c.s.CheckQuorum()
	if err == nil {
		c.log.Info("its instances have moved: powering the host on")
		err = c.s.Power.On(c.ctx, node)
	}
	says := wasPoweredOn(node)
	if err != nil {
		c.log.Warnf("power the host on: %v", err)
		says = staysOff(node, err)
	}
	// If the host's fencing level has the hook, the hook has already noted that the host is on.
	c.release(sameGeneration, func(r *record.Record) {
		if err == nil {
			*r, _ = r.WithPowerSeen(record.PowerOn, c.s.Now())
		}
		if !again && (r.Skipped == 0 || err != nil) {
			r.Status = record.Join(says)
		}
	})
}

// forget deletes the record of a claimed host. In Nova the host stays disabled, but with a reason of the operator's.
// So no supervisor writes the record again.
func (c *claim) forget() {
	err := c.deleteForgotten()
	if err == nil {
		c.log.Info("an operator wants the host forgotten: its record is deleted")
		return
	}
	c.log.Warnf("forget the host: %v; trying again", err)
	c.release(anyGeneration, func(r *record.Record) { *r = r.Released(false, c.s.Now()) })
}

func (c *claim) deleteForgotten() error {
	services, err := c.s.Nova.Services(context.WithoutCancel(c.ctx))
	if err != nil {
		return err
	}
	if m := c.s.cloud(services).Of(c.stored().Record); m.State == hostname.Unique && !m.Service.Enabled && m.Service.DisabledByUs() {
		if err := c.s.CheckQuorum(); err != nil {
			return err
		}
		if err := c.s.Nova.Disown(context.WithoutCancel(c.ctx), m.Service); err != nil {
			return err
		}
	}
	return c.deleteRecord()
}
