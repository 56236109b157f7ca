package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/remedy"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// serviceUpdateTimeout is how long Nova may take to show a host as up or enabled after the update.
const serviceUpdateTimeout = 2 * time.Minute

// admit returns the claimed host to service. On failure it releases the claim and writes the cause to the record.
func (c *claim) admit() {
	err := c.returnToService()
	interrupted := c.ctx.Err() != nil
	c.cancel(nil) // from here on the main loop does not restore the record
	if err == nil {
		return
	}
	if errors.Is(context.Cause(c.ctx), errLost) {
		c.log.Warn("stopped: the record has another owner now")
		return
	}
	c.log.Warnf("the host could not return to service: %v", err)
	c.release(anyGeneration, func(r *record.Record) {
		if !r.Unfinished() && !interrupted { // an interruption is no failure, and the next claim continues
			r.Status = record.JoinAfter(c.priorStatus, c.s.Now(), notAdmitted(r.Host, err))
		}
		if errors.Is(err, nova.ErrRefused) {
			r.Request = ""
		}
	})
}

// returnToService clears forced_down, enables the host if nova-evac disabled it, starts the remaining instances, and
// deletes the record if none is down. Each step depends only on Nova's current state, so another supervisor can take
// over after any step.
func (c *claim) returnToService() error {
	service, err := c.service()
	if err != nil {
		return err
	}
	marker, _ := record.ParseMarker(service.DisabledReason)
	if service.ForcedDown {
		c.log.Info("the host is on again, and Nova has closed its evacuations: clearing forced_down")
		if err := c.forceUp(service); err != nil {
			return err
		}
	}
	if service, err = c.awaitService("is not up", func(s nova.Service) bool { return s.Up }); err != nil {
		return err
	}
	if service, err = c.removeMarker(service); err != nil {
		return err
	}
	fencing := c.s.facts.FencingTimeBy(c.stored().Record, history.ClockOf(c.s.Nova.Skew()), marker)
	down, err := c.restart(service.Host, fencing)
	if err != nil {
		return err
	}
	if len(down) > 0 {
		for _, i := range down {
			c.logAbout(i.Server).Warn(i.Why)
		}
		c.log.Warnf("the host is back, and its record is kept; instances that are off: %d", len(down))
		return c.update(sameGeneration, func(r *record.Record) {
			*r = r.Returned("", c.s.Now())
			r.Unreleased = false
			r.Failed, r.Status = len(down), record.Join(remedy.Summary(r.Host, down))
			if r.Request == record.RequestAdmit { // the next claim carries out a forget
				r.Request = ""
			}
		})
	}
	if err := c.deleteRecord(); err != nil {
		return err
	}
	switch {
	case service.WhyDisabled() == nova.ForMaintenance:
		c.log.Info("the host is back; it stays disabled until its maintenance ends")
	case service.WhyDisabled() == nova.ForDrain:
		c.log.Info("the host is back; it stays disabled until an operator continues or ends its drain")
	case service.WhyDisabled() == nova.ForNetwork:
		c.log.Warn("the host is back; it stays disabled until Neutron has its network agent as alive")
	case service.DisabledByOperator():
		c.log.Infof("the host is back; it stays disabled, as an operator has set it (%q)", service.OperatorReason())
	case service.WhyDisabled() == nova.ByNova:
		c.log.Warnf("the host is back; it stays disabled until its nova-compute reaches libvirt (%q)",
			service.OperatorReason())
	default:
		c.log.Info("the host is back in service")
	}
	return nil
}

// removeMarker removes the trace of the fencing from a host that is up, and returns its service after that. A host that
// nova-evac has disabled is enabled, unless it is in maintenance, or lacks its network.
func (c *claim) removeMarker(service nova.Service) (nova.Service, error) {
	isAdmitted := c.stored().Request == record.RequestAdmit && service.IsEnabledByAdmit()
	switch {
	case isAdmitted, service.MayEnable(nova.ReturnToService):
	case service.Marked():
		return service, c.unmark(service)
	default:
		return service, nil
	}
	awaitsNetwork := c.mustAwaitNetwork(service.Host)
	inMaintenance, err := c.s.readMaintenance(c.ctx, []nova.Service{service})
	if err != nil {
		return service, err
	}
	if err := c.s.facts.CheckQuorum(); err != nil {
		return service, err
	}
	if len(inMaintenance) > 0 || awaitsNetwork {
		service.DisabledReason = nova.NoNetworkReason
		if len(inMaintenance) > 0 {
			service.DisabledReason = nova.MaintenanceReason
		}
		return service, c.s.Nova.Disable(context.WithoutCancel(c.ctx), service, service.DisabledReason)
	}
	if err := c.s.Nova.Enable(context.WithoutCancel(c.ctx), service); err != nil {
		return service, err
	}
	// A maintenance may begin at once, and waits for this claim.
	isEnabled := func(s nova.Service) bool { return s.Enabled || s.MayEnable(nova.EndMaintenance) }
	return c.awaitService("is not enabled", isEnabled)
}

// unmark removes the marker from a host that is up, and stays disabled.
func (c *claim) unmark(service nova.Service) error {
	if err := c.s.facts.CheckQuorum(); err != nil {
		return err
	}
	return c.s.Nova.Unmark(context.WithoutCancel(c.ctx), service)
}

// disown removes the marker from a forgotten host, and leaves it to the operator to enable it.
func (c *claim) disown(service nova.Service) error {
	if err := c.s.facts.CheckQuorum(); err != nil {
		return err
	}
	return c.s.Nova.Disown(context.WithoutCancel(c.ctx), service)
}

// forceUp clears forced_down. If the response is lost, it waits until the request can no longer take effect: a late one
// would undo the forced_down of the host's next fencing.
func (c *claim) forceUp(service nova.Service) error {
	if err := c.s.facts.CheckQuorum(); err != nil {
		return err
	}
	err := c.s.Nova.ForceUp(context.WithoutCancel(c.ctx), service)
	if !errors.Is(err, nova.ErrUnknownOutcome) {
		return err
	}
	time.Sleep(c.s.Policy.APITimeout)
	return err
}

// clearForcedDown clears forced_down of a claimed host that is disabled, and releases the claim.
func (c *claim) clearForcedDown() {
	service, err := c.service()
	if err == nil && service.ForcedDown && !service.Enabled {
		err = c.forceUp(service)
	}
	if err != nil {
		c.log.Warnf("clear forced_down: %v. If TripleO's check-run-nova-compute waits for that, remove "+
			"/var/lib/nova/instanceha/enabled on the host, and restart nova-compute", err)
	}
	c.releaseKeepingAge(anyGeneration, func(*record.Record) {})
}

func (c *claim) service() (nova.Service, error) { return c.s.facts.ServiceOf(c.ctx, c.stored().Record) }

// awaitService polls the host's service until ready accepts it, for at most serviceUpdateTimeout. problem describes the
// unmet condition in the error.
func (c *claim) awaitService(problem string, ready func(nova.Service) bool) (service nova.Service, err error) {
	end := c.s.Now().Add(serviceUpdateTimeout)
	for range loop.Every(c.ctx, time.Second, loop.Immediately) {
		service, err = c.service()
		if err == nil && ready(service) {
			return service, nil
		}
		if err != nil && !errors.Is(err, nova.ErrNotSent) && !errors.Is(err, nova.ErrAnswered) &&
			!errors.Is(err, nova.ErrUnknownOutcome) {
			return service, err
		}
		if c.s.Now().After(end) {
			if err == nil {
				err = fmt.Errorf("its nova-compute %s %v after the change in Nova", problem, serviceUpdateTimeout)
			}
			return service, err
		}
	}
	return service, context.Cause(c.ctx)
}

// logAbout returns the log for what the claim does to an instance.
func (c *claim) logAbout(s nova.Server) *logrus.Entry {
	return c.log.WithFields(logrus.Fields{"instance": s.ID, "project": s.Project})
}
