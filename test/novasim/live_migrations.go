package novasim

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file has the queue of a host's live migrations, their faults, and their abortion.

// MigrationFault is what goes wrong in each live migration of an instance.
type MigrationFault string

// The faults. The guest runs on at the source in each.
const (
	// MigrationRefused: nova-api refuses the request with 409, as it does for an instance with a vTPM.
	MigrationRefused MigrationFault = "refuse"
	// MigrationErrs: the conductor meets an exception that it does not expect, and puts the instance in error.
	MigrationErrs MigrationFault = "error"
	// MigrationFails: libvirt's job fails, and Nova rolls the migration back.
	MigrationFails MigrationFault = "fail"
	// MigrationStalls: the guest changes its memory faster than that is copied.
	MigrationStalls MigrationFault = "stall"
	// MigrationHangs is MigrationStalls with a libvirt that neither reports on the job nor aborts it.
	MigrationHangs MigrationFault = "hang"
)

// ArrivalFault is what goes wrong in each live migration to a host.
type ArrivalFault string

// The faults of a destination.
const (
	// ArrivalErrs: its directory of instances is read-only, so its check fails with an unexpected exception.
	ArrivalErrs ArrivalFault = "error"
	// ArrivalFails: the copy fails, and Nova rolls the migration back.
	ArrivalFails ArrivalFault = "fail"
	// ArrivalIsSilent: its network drops the copy, so the migration sends nothing until it is aborted.
	ArrivalIsSilent ArrivalFault = "silent"
	// ArrivalIsNotUndone: the rollback of a copy fails halfway, because the destination does not give up the volumes.
	ArrivalIsNotUndone ArrivalFault = "not_undone"
)

// SetArrivalFault replaces a host's fault.
func (c *Cloud) SetArrivalFault(host string, fault ArrivalFault) {
	defer c.lock()()
	c.host(host).arrivalFault = fault
}

// jobPoll is how often a migration that waits checks whether it can go on.
const jobPoll = 100 * time.Millisecond

func (f MigrationFault) check() error {
	all := []MigrationFault{MigrationRefused, MigrationErrs, MigrationFails, MigrationStalls, MigrationHangs}
	if f != "" && !slices.Contains(all, f) {
		return fmt.Errorf("migration fault %s: there are %v", f, all)
	}
	return nil
}

// SetMigrationFault replaces an instance's fault. Without one, a migration that has stalled completes.
func (c *Cloud) SetMigrationFault(id string, fault MigrationFault) error {
	if err := fault.check(); err != nil {
		return err
	}
	return c.ask(id, "", "", func(i *instance) error { i.migrationFault = fault; return nil })
}

// RequestMigration is os-migrateLive. Unlike in LiveMigrate, the scheduler validates a host that the request names.
func (c *Cloud) RequestMigration(id string, route nova.Route, request string) error {
	return c.liveMigrate(id, migrationRequest{Route: route, isScheduled: true}, request)
}

type migrationRequest struct {
	nova.Route
	isScheduled bool
	loses       nova.Status // see LiveMigrateAndLose
}

// rejection is why the conductor gives up a live migration before it has a destination.
type rejection struct {
	message string
	// isUnexpected is true for an exception that puts the instance in error.
	isUnexpected bool
	// checks are the events of the hosts' checks that have failed.
	checks []nova.ActionEvent
}

// rejectionOf returns nil if the conductor finds a destination, or if nova-api refuses the host.
func (c *Cloud) rejectionOf(i *instance, r migrationRequest) *rejection {
	const onDestination, onSource = "compute_check_can_live_migrate_destination", "compute_check_can_live_migrate_source"
	to := c.choose(i, r.Host)
	switch {
	case to == nil && (r.Host == "" || r.isScheduled && c.host(r.Host) != nil):
		return &rejection{message: "No valid host was found. "}
	case i.migrationFault == MigrationErrs:
		return &rejection{message: "Migration error: Remote error: libvirtError", isUnexpected: true}
	case to == nil:
	case to.arrivalFault == ArrivalErrs:
		return &rejection{message: "Migration error: [Errno 30] Read-only file system", isUnexpected: true,
			checks: []nova.ActionEvent{{Name: onDestination, Host: to.name, Details: "OSError"}}}
	case r.KeepsDisks && i.hasHostDisk() && !to.sharesWith(c.host(i.host)):
		why := i.host + " is not on shared storage"
		return &rejection{message: why, checks: []nova.ActionEvent{
			{Name: onDestination, Host: to.name, Details: why}, {Name: onSource, Host: i.host, Details: why}}}
	}
	return nil
}

// giveUp accepts a live migration that the conductor then gives up (nova/conductor/manager.py, _live_migrate).
func (c *Cloud) giveUp(i *instance, why *rejection) {
	asked := i.asked
	i.taskState, i.updated = "migrating", c.now
	c.conductor.through(func() {
		c.set(c.record(LiveMigration, i, "", nova.StatusAccepted), nova.StatusError)
		i.taskState, i.updated = "", c.now
		if why.isUnexpected {
			i.err(c, "", why.message)
		}
		if asked == nil {
			return
		}
		c.finish(asked, c.begin(asked, "conductor_live_migrate_instance", ""), why.message)
		for _, e := range why.checks {
			c.finish(asked, c.begin(asked, e.Name, e.Host), e.Details)
		}
	})
}

// enqueue is live_migration of nova/compute/manager.py. The queue is in the memory of the source's nova-compute.
func (c *Cloud) enqueue(m *move) {
	h := m.from
	h.outgoing = append(h.outgoing, m)
	var try func()
	try = func() {
		h.outgoing = slices.DeleteFunc(h.outgoing, func(o *move) bool { return o != m && (o.of.deleted || !o.UnderWay()) })
		switch {
		case m.Status == nova.StatusCancelled:
		case c.cfg.MigrationLimit == 0, slices.Index(h.outgoing, m) < c.cfg.MigrationLimit:
			c.copyMemory(m)
		default:
			m.Status = nova.StatusQueued
			c.next(h, jobPoll, try)
		}
	}
	try()
}

// AbortMigration is DELETE /servers/{id}/migrations/{migration}. inQueue is true from microversion 2.65 on. A migration
// whose guest has been switched over completes all the same (nova/compute/api.py, live_migrate_abort).
func (c *Cloud) AbortMigration(id string, number int, inQueue bool, request string) error {
	return c.ask(id, request, "live_migration_cancel", func(i *instance) error {
		if i.taskState != "migrating" {
			return Refuse(409, "Cannot 'abort live migration' instance %s while it is in task_state %s", id, i.taskState)
		}
		if number < 1 || number > len(c.migrations) || c.migrations[number-1].of != i {
			return Refuse(404, "Migration %d not found for instance %s", number, id)
		}
		status := c.migrations[number-1].Status
		if status != nova.StatusRunning && (status != nova.StatusQueued || !inQueue) {
			return Refuse(400, "Migration %d state of instance %s is %s. "+
				"Cannot abort live migration while the migration is in this state.", number, id, status)
		}
		h := c.host(i.host)
		h.cast(func() {
			for _, m := range h.outgoing {
				if m.ID == number && m.UnderWay() && h.guests[id] && i.migrationFault != MigrationHangs {
					c.endCopy(m, nova.StatusCancelled)
				}
			}
		}, nil)
		return nil
	})
}

// reraiseTime is how long after a rollback a Nova with Config.ErrsAfterRollback raises libvirt's error again.
const reraiseTime = 700 * time.Millisecond

// endCopy rolls back a migration whose job has failed or was aborted. Any exception after that is handled by
// _do_live_migration, which puts the record and the instance in error. Only a failure of the rollback itself records a
// fault (nova/compute/manager.py; nova/virt/libvirt/driver.py, _live_migration).
func (c *Cloud) endCopy(m *move, status nova.Status) {
	i, wasCopying := m.of, m.Copying()
	c.rollBack(m, status)
	switch {
	case !wasCopying:
	case m.to.arrivalFault == ArrivalIsNotUndone:
		c.set(m.migration, nova.StatusError)
		i.err(c, "", "MessagingTimeout")
	case c.cfg.ErrsAfterRollback:
		c.next(m.from, reraiseTime, func() {
			c.set(m.migration, nova.StatusError)
			if !i.deleted {
				i.vmState, i.taskState, i.updated, i.causes.Failed = "error", "", c.now, c.cause
			}
		})
	}
}

// progress is the percentage of an instance's memory that a live migration has copied.
func (c *Cloud) progress(i *instance) int {
	if i.taskState != "migrating" || c.cfg.MoveTime == 0 || i.copyBegan.Before(i.updated) {
		return 0
	}
	return min(int(100*c.now.Sub(i.copyBegan)/c.cfg.MoveTime), 99)
}
