package novasim

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file has the bytes of a live migration, and its forced completion.

const (
	// guestMemory is that of every guest, in bytes.
	guestMemory = 512 << 20
	// statsInterval is how often the source saves the bytes (nova/virt/libvirt/driver.py, _live_migration_monitor).
	statsInterval = 5 * time.Second
)

// job is libvirt's part of a live migration.
type job struct {
	// switched is when the guest began to run on the destination. It is zero until then.
	switched time.Time
	isForced bool
}

// Progress is a live migration that Nova lists for its instance.
type Progress struct {
	Migration
	// Memory is nil if the source has saved no bytes.
	Memory *nova.Bytes
}

// MigrationsInProgress is GET /servers/{id}/migrations. It lacks a migration in post-copy (nova/db/main/api.py,
// migration_get_in_progress_by_instance).
func (c *Cloud) MigrationsInProgress(id string) (listed []Progress, err error) {
	defer c.look()()
	i, err := c.instance(id)
	for _, m := range c.migrations {
		if m.of == i && m.UnderWay() && m.Status != nova.StatusAccepted && m.Status != nova.StatusPostCopy {
			listed = append(listed, Progress{m.Migration, c.savedBytes(m)})
		}
	}
	return listed, err
}

// savedBytes has the first pass take MoveTime. A guest that stalls its migration changes a third of its memory in each
// further pass.
func (c *Cloud) savedBytes(m *migration) *nova.Bytes {
	i, until := m.of, c.now
	if m.Status != nova.StatusRunning || i.migrationFault == MigrationHangs {
		return nil
	}
	if !m.switched.IsZero() {
		until = m.switched
	}
	elapsed := until.Sub(i.copyBegan).Truncate(statsInterval)
	if c.host(m.Dest).arrivalFault == ArrivalIsSilent {
		elapsed = 0
	}
	sent := int64(guestMemory * elapsed.Seconds() / max(c.cfg.MoveTime, time.Second).Seconds())
	const changed = guestMemory / 3
	if sent >= guestMemory {
		return &nova.Bytes{Total: guestMemory, Sent: sent, Remaining: changed - (sent-guestMemory)%changed}
	}
	return &nova.Bytes{Total: guestMemory, Sent: sent, Remaining: guestMemory - sent}
}

// ForceMigration is the action force_complete. It ends a stall, but not a silence (nova/compute/api.py,
// live_migrate_force_complete).
func (c *Cloud) ForceMigration(id string, number int, request string) error {
	return c.ask(id, request, "live_migration_force_complete", func(i *instance) error {
		if i.taskState != "migrating" {
			return Refuse(409, "Cannot 'force_complete' instance %s while it is in task_state %s", id, i.taskState)
		}
		if number < 1 || number > len(c.migrations) || c.migrations[number-1].of != i {
			return Refuse(400, "Migration %d not found for instance %s", number, id)
		}
		m := c.migrations[number-1]
		if m.Status != nova.StatusRunning {
			return Refuse(400, "Migration %d state of instance %s is %s.", number, id, m.Status)
		}
		c.host(i.host).cast(func() { m.isForced = true }, nil)
		return nil
	})
}
