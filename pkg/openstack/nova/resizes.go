package nova

import (
	"context"
	"slices"
	"strings"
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
