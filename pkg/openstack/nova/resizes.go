package nova

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"
)

// VMResized is the vm_state of an instance whose resize or cold migration nobody has confirmed or reverted yet.
const VMResized = "resized"

// StatusFinished is the status of a resize or a cold migration that may be confirmed or reverted.
const StatusFinished Status = "finished"

// Resize is a resize or a cold migration.
type Resize struct {
	Migration
	// IsCrossCell is true if it has moved its instance to another cell.
	IsCrossCell bool
	// IsOwnMigration is true if the instance's newest request of either kind is a cold migration by this client's user.
	// That request may not have its record yet.
	IsOwnMigration bool
}

// crossCellStep is a part of the names of the events of a resize to another cell (nova/compute/manager.py). The API
// shows that in no other way.
const crossCellStep = "snapshot_based_resize"

// LastResize returns the newest resize or cold migration of an instance, or zero if it has had none. migrations are
// the instance's records, newest first.
func (a ActionLog) LastResize(migrations []Migration) (Resize, error) {
	at := slices.IndexFunc(migrations, func(m Migration) bool { return !m.Live && !m.Evacuation })
	if at < 0 {
		return Resize{}, nil
	}
	resize := Resize{Migration: migrations[at]}
	n := slices.IndexFunc(a.Actions, func(one Action) bool { return one.Name == "resize" || one.Name == "migrate" })
	if n < 0 {
		return resize, nil
	}
	resize.IsOwnMigration = a.Actions[n].Name == "migrate" && a.Actions[n].ByUs
	events, err := a.Events(n)
	crosses := func(e ActionEvent) bool { return strings.Contains(e.Name, crossCellStep) }
	resize.IsCrossCell = slices.ContainsFunc(events, crosses)
	return resize, err
}

// LastResize returns the newest resize or cold migration of an instance, or zero if it has had none.
func (c *Client) LastResize(ctx context.Context, id string) (Resize, error) {
	migrations, err := c.MigrationsOf(ctx, id)
	if err != nil {
		return Resize{}, err
	}
	log, err := c.actionLog(ctx, id)
	if err != nil {
		return Resize{}, err
	}
	return log.LastResize(migrations)
}

// namedMigrationVersion is the first microversion in which a cold migration takes a host. Earlier ones ignore that.
const namedMigrationVersion microversion = 56

// ColdMigrate asks Nova to move an instance to a host, which the scheduler validates. Nova shuts a running guest down
// for that, and does not check that the host has the disks. A nil error means only that the instance has a task: even
// the scheduler's refusal shows only in the record (nova/conductor/manager.py, _cold_migrate). In the end the instance
// is VMResized.
func (c *Client) ColdMigrate(ctx context.Context, id, dest string) error {
	return c.act(ctx, "cold-migrate", id, "migrate", map[string]string{"host": dest}, namedMigrationVersion)
}

// OpenColdMigrations lists the cold migrations from a host that were neither confirmed nor reverted, of any age. It
// omits resizes, and the migrations that no host has accepted.
func (c *Client) OpenColdMigrations(ctx context.Context, host string) ([]Migration, error) {
	query := url.Values{"host": {host}, "migration_type": {"migration"}}
	records, err := c.completeMigrations(ctx, "list cold migrations of "+host, query, time.Time{}, allPages)
	return slices.DeleteFunc(records, func(m Migration) bool {
		wasRefused := m.Status == StatusError && m.Dest == ""
		return m.Source != host || m.Status == StatusConfirmed || m.Status == StatusReverted || wasRefused
	}), err
}

// RevertResize takes an instance's resize or cold migration back. Its disks are then as before that, so what its guest
// has written since is lost (nova/virt/libvirt/driver.py, finish_revert_migration).
func (c *Client) RevertResize(ctx context.Context, id string) error {
	return c.act(ctx, "revert the resize of", id, "revertResize", nil, 0)
}

// ConfirmResize confirms an instance's resize or cold migration, which nobody can revert afterwards. Only the host that
// it came from takes part, and has to be up. That host deletes its old copy of the disks, and then makes the instance
// active or stopped, by its last power state (nova/compute/manager.py, confirm_resize).
func (c *Client) ConfirmResize(ctx context.Context, id string) error {
	return c.act(ctx, "confirm the resize of", id, "confirmResize", nil, 0)
}

// IsRefusedAsResized reports whether Nova has refused an evacuation because the instance is VMResized. It checks that
// after its policy, the named host, and the devices that it cannot evacuate (nova/compute/api.py, evacuate).
func IsRefusedAsResized(err error) bool {
	return IsConflict(err) && strings.Contains(details(err).Message, "vm_state "+VMResized)
}
