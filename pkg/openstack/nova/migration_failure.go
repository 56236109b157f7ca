package nova

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"
)

// The checks before a live migration. The conductor calls the destination, which calls the source
// (nova/compute/manager.py, check_can_live_migrate_destination).
const (
	destinationCheck = "compute_check_can_live_migrate_destination"
	sourceCheck      = "compute_check_can_live_migrate_source"
)

// MigrationFailure is what an instance's actions show of a live migration that has failed. A failure during the copy
// has no event.
type MigrationFailure struct {
	// Message is the conductor's, if that has given up.
	Message string
	// Checked are the destinations that the conductor has asked.
	Checked []string
	// Host is the last compute host on which a step has failed, and Reason its message.
	Host, Reason string
	// IsInSourceCheck is true if Host has only passed on that the source's check has failed, or was not answered.
	IsInSourceCheck bool
	// IsDiskUnshared is true if that check has found that Host lacks the disks, which Route.KeepsDisks forbids to copy.
	IsDiskUnshared bool
	// WasCancelled is true if somebody has asked Nova to abort the migration.
	WasCancelled bool
}

// MigrationFailure returns why a live or cold migration has failed. It costs two requests.
func (c *Client) MigrationFailure(ctx context.Context, m Migration) (MigrationFailure, error) {
	log, err := c.actionLog(ctx, m.Instance)
	if err != nil {
		return MigrationFailure{}, err
	}
	return log.migrationFailure(m)
}

func (a ActionLog) migrationFailure(m Migration) (f MigrationFailure, err error) {
	n := a.indexOf(m)
	if n < 0 {
		return f, nil
	}
	f.WasCancelled = slices.ContainsFunc(a.Actions[:n], Action.isCancellation)
	events, err := a.Events(n)
	slices.Reverse(events) // Nova lists the newest first
	for _, e := range events {
		if e.Name == destinationCheck && e.Host != "" {
			f.Checked = append(f.Checked, e.Host)
		}
	}
	for _, e := range events {
		message := cmp.Or(e.Details, e.Name+" has failed")
		switch {
		case !e.failed():
		case !e.byCompute():
			f.Message = message
		case e.Name == sourceCheck:
			f.IsInSourceCheck, f.IsDiskUnshared = true, e.findsDiskUnshared()
		case e.Name == destinationCheck && len(f.Checked) > 0:
			// Nova writes each host's result into the first event of that name (nova/db/main/api.py,
			// action_event_finish). An exception that is not Nova's own has only its class as its message.
			f.Host, f.Reason = f.Checked[len(f.Checked)-1], message
			f.IsInSourceCheck = f.IsInSourceCheck || message == "MessagingTimeout"
		case f.Reason == "": // a failure of the rollback is no cause
			f.Host, f.Reason = e.Host, message
		}
	}
	return f, err
}

// findsDiskUnshared reports whether the source's check has raised InvalidSharedStorage.
func (e ActionEvent) findsDiskUnshared() bool {
	return e.Exception.Kind == DiskMissing || strings.Contains(e.Details, "is not on shared storage")
}

// WasAskedSince reports whether a user has asked anything of an instance since a live migration, before Nova itself has
// stopped the instance. A reset of the state touches no guest, so it counts only if countsResets.
func (c *Client) WasAskedSince(ctx context.Context, m Migration, countsResets bool) (bool, error) {
	log, err := c.actionLog(ctx, m.Instance)
	for _, one := range slices.Backward(log.Actions[:max(log.indexOf(m), 0)]) {
		isAboutMigration := one.isCancellation() || one.forcesMigration()
		isIgnoredReset := one.Name == "resetState" && !countsResets
		if !one.IsLock() && !isAboutMigration && !isIgnoredReset {
			return !one.ByNova, nil
		}
	}
	return false, err
}

// WasForced reports whether anybody has asked Nova to force the completion of a live migration. If the migration has no
// action, the request for an earlier one counts too.
func (c *Client) WasForced(ctx context.Context, m Migration) (bool, error) {
	log, err := c.actionLog(ctx, m.Instance)
	since := log.Actions
	if n := log.indexOf(m); n >= 0 {
		since = since[:n]
	}
	return slices.ContainsFunc(since, Action.forcesMigration), err
}

// IsOwnLiveMigration reports whether this client's user has requested a live migration. The record has its user only
// from microversion 2.80 on, and the action always.
func (c *Client) IsOwnLiveMigration(ctx context.Context, m Migration) (bool, error) {
	log, err := c.actionLog(ctx, m.Instance)
	n := log.indexOf(m)
	return n >= 0 && log.Actions[n].ByUs, err
}

func (a Action) isCancellation() bool  { return a.Name == "live_migration_cancel" }
func (a Action) forcesMigration() bool { return a.Name == "live_migration_force_complete" }

// indexOf returns the index of a live or cold migration's action, or -1. The action begins a moment before the record is
// created. Both times are in whole seconds.
func (a ActionLog) indexOf(m Migration) int {
	name := "migrate"
	if m.Live {
		name = "live-migration"
	}
	return slices.IndexFunc(a.Actions, func(one Action) bool {
		return one.Name == name && !one.Started.After(m.Created.Add(time.Second))
	})
}
