package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// ShelvedInError is logged for an instance that its user shelved before a stale rebuild request put it in error.
const ShelvedInError = "a stale request has put this shelved instance in error. To unshelve it, first set " +
	"vm_state='shelved_offloaded' and task_state=NULL in the table instances of its cell's database"

// clearReplayed resets instances that a stale rebuild request has put in error. Their evacuation first targeted this
// host when it was already dead, and they have since moved to another one. When this host starts, its nova-compute
// executes the stale request, fails, and sets the instance to error with a rebuild task. The guest is not touched
// (nova/compute/manager.py, rebuild_instance; seen on Nova 26.2).
func (c *claim) clearReplayed(host string, fencing history.FencingTime) error {
	evacuations, err := c.s.Nova.Evacuations(c.ctx, host, time.Time{})
	if err != nil {
		return err
	}
	var inbound []string
	for _, m := range evacuations {
		if m.Dest == host && !slices.Contains(inbound, m.Instance) &&
			fencing.FirstPossiblyBefore(history.Stamp(m.Updated)) {
			inbound = append(inbound, m.Instance)
		}
	}
	if len(inbound) == 0 {
		return nil
	}
	services, err := c.s.Nova.Services(c.ctx)
	if err != nil {
		return err
	}
	for _, id := range inbound {
		i, err := c.s.Nova.Server(c.ctx, id)
		if errors.Is(err, nova.ErrNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		if i.Host == host || i.VMState != "error" || !i.Rebuilding() {
			continue
		}
		if i.Host == "" { // Nova's API can reset an instance only to active or error
			c.log.WithField("instance", i.ID).Warn(ShelvedInError)
		}
		// If the instance's host is down, the instance is evacuated instead.
		if at, _ := history.ServiceOf(services, i.Host); !at.Up {
			continue
		}
		if err := c.clear(i); err != nil && !errors.Is(err, nova.ErrNotFound) && !nova.IsRefusal(err) {
			return err
		}
	}
	return nil
}

// clear resets an instance's task and error state if its guest runs, or if it was stopped before the evacuation.
func (c *claim) clear(i nova.Server) error {
	actions, err := c.s.Nova.Actions(c.ctx, i.ID)
	rebuilt := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "evacuate" || a.Name == "rebuild" })
	if err != nil || rebuilt < 0 || actions[rebuilt].Name == "rebuild" { // a user rebuilds the instance
		return err
	}
	runs, err := c.s.Nova.IsGuestRunning(c.ctx, i.ID)
	stopped := history.StoppedLast(actions)
	if err != nil || !runs && !stopped {
		return err
	}
	if err := c.s.CheckQuorum(); err != nil {
		return err
	}
	ctx := context.WithoutCancel(c.ctx)
	if err = c.s.Nova.Reset(ctx, i.ID, "active"); err == nil && stopped {
		err = c.s.Nova.Stop(ctx, i.ID)
	}
	if err == nil {
		c.log.WithField("instance", i.ID).Infof("a stale request had put it in error: it is healthy on %s", i.Host)
	}
	return err
}
