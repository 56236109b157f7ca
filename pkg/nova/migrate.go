package nova

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
)

// LiveMigrate asks Nova to move an instance's guest to a host that the scheduler chooses. Nova copies the disks unless
// both hosts share them.
//
// A nil error means only that the instance has the task migrating. The conductor creates the record later, and even
// the lack of a host shows only there (nova/conductor/manager.py, _live_migrate). Nova refuses an instance that has a
// task, so a repeated request begins no second migration.
func (c *Client) LiveMigrate(ctx context.Context, id string) error {
	return c.act(ctx, "live-migrate", id, "os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"}, 0)
}

// AbortMigration asks the source to abort a live migration. The migration may still complete, which only its record
// shows (nova/compute/manager.py, live_migration_abort).
func (c *Client) AbortMigration(ctx context.Context, m Migration) error {
	_, err := c.do(ctx, request{op: "abort the migration of instance " + m.Instance, method: http.MethodDelete,
		path: serverPath(m.Instance, "/migrations/"+strconv.Itoa(m.ID))})
	return err
}

// MigrationFailure returns Nova's message about the failure of an instance's newest live migration. It is "" after a
// failure during the copy, which has no event.
func (c *Client) MigrationFailure(ctx context.Context, id string) (string, error) {
	log, err := c.actionLog(ctx, id)
	n := slices.IndexFunc(log.Actions, func(a Action) bool { return a.Name == "live-migration" })
	if n < 0 {
		return "", err
	}
	events, err := log.Events(n)
	events = slices.DeleteFunc(events, func(e ActionEvent) bool { return !e.failed() })
	if len(events) == 0 {
		return "", err
	}
	// The conductor tries one host after another, so an earlier failure need not have ended the migration.
	last := slices.MaxFunc(events, func(a, b ActionEvent) int { return a.Finished.Compare(b.Finished) })
	return cmp.Or(last.Details, last.Name+" has failed"), nil
}

// Migrating reports whether the instance has the task of a live migration.
func (s Server) Migrating() bool { return s.TaskState == "migrating" }

// Busy reports whether Nova is at work on the instance. A build has no task for a moment.
func (s Server) Busy() bool { return s.TaskState != "" || s.VMState == "building" }

// UnderWay reports whether the record is of a live migration that has not ended. If its source fails, it stays so.
func (m Migration) UnderWay() bool {
	return m.Live && (m.Copying() || slices.Contains([]Status{StatusAccepted, StatusQueued, StatusPreparing}, m.Status))
}
