package nova

import (
	"context"
	"net/http"
	"slices"
	"strconv"
)

// Route restricts a live migration. With the zero value the scheduler chooses, and Nova copies the disks unless both
// hosts share them.
type Route struct {
	// Host is the destination. The scheduler still validates it (since 2.30; nova/compute/api.py, live_migrate).
	Host string
	// KeepsDisks makes Nova refuse a destination that does not share the disks. It then tries no other host
	// (nova/virt/libvirt/driver.py, check_can_live_migrate_source). A swap disk and a config drive count as disks, also
	// beside a boot volume (_is_shared_block_storage).
	KeepsDisks bool
}

// LiveMigrate asks Nova to move an instance's guest to another host.
//
// A nil error means only that the instance has the task migrating. The conductor creates the record later, and even
// the lack of a host shows only there (nova/conductor/manager.py, _live_migrate). Nova refuses an instance that has a
// task, so a repeated request begins no second migration.
func (c *Client) LiveMigrate(ctx context.Context, id string, route Route) error {
	details := map[string]any{"host": nil, "block_migration": "auto"}
	if route.Host != "" {
		details["host"] = route.Host
	}
	if route.KeepsDisks {
		details["block_migration"] = false
	}
	return c.act(ctx, "live-migrate", id, "os-migrateLive", details, 0)
}

// IsRefusedDestination reports whether nova-api may have refused a live migration for the host that it names: one that
// is not in the instance's cell (nova/api/openstack/compute/migrate_server.py, _migrate_live).
func IsRefusedDestination(err error) bool { return details(err).Code == http.StatusBadRequest }

// AbortMigration asks the source to abort a live migration. The migration may still complete, which only its record
// shows (nova/compute/manager.py, live_migration_abort).
func (c *Client) AbortMigration(ctx context.Context, m Migration) error {
	_, err := c.do(ctx, request{op: "abort the migration of instance " + m.Instance, method: http.MethodDelete,
		path: serverPath(m.Instance, "/migrations/"+strconv.Itoa(m.ID))})
	return err
}

// ForceMigration asks the source to force the completion of a running live migration. The source starts post-copy if
// live_migration_permit_post_copy allows it, and otherwise pauses the guest until the end. A pause does not show in the
// record (nova/virt/libvirt/migration.py, run_tasks). A repeated request does no more.
func (c *Client) ForceMigration(ctx context.Context, m Migration) error {
	_, err := c.do(ctx, request{op: "force the migration of instance " + m.Instance, method: http.MethodPost,
		path: serverPath(m.Instance, "/migrations/"+strconv.Itoa(m.ID)+"/action"),
		body: map[string]any{"force_complete": nil}})
	return err
}

// Migrating reports whether the instance has the task of a live migration.
func (s Server) Migrating() bool { return s.TaskState == "migrating" }

// Busy reports whether Nova is at work on the instance. A build has no task for a moment.
func (s Server) Busy() bool { return s.TaskState != "" || s.VMState == "building" }

// UnderWay reports whether the record is of a live migration that has not ended. If its source fails, it stays so.
func (m Migration) UnderWay() bool {
	return m.Live && (m.Copying() || slices.Contains([]Status{StatusAccepted, StatusQueued, StatusPreparing}, m.Status))
}

// MayErrAfterRollback reports whether Nova may put an instance in error after it has rolled a live migration back,
// although the guest runs on. Nova 32.2 to 34 raise libvirt's error again then (bug 2174972;
// nova/virt/libvirt/driver.py, _live_migration). Its microversion does not set those releases apart from Nova 31, nor
// from one with the fix.
func (c *Client) MayErrAfterRollback(ctx context.Context) (bool, error) {
	_, a, err := c.ready(ctx, "ask for Nova's version")
	return err == nil && a.highest >= flamingoVersion, err
}
