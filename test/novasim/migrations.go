package novasim

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// Kind is the migration_type of a record.
type Kind string

// The kinds of records (nova/objects/fields.py, MigrationType).
const (
	Evacuation    Kind = "evacuation"
	LiveMigration Kind = "live-migration"
	ColdMigration Kind = "migration"
	Resize        Kind = "resize"
)

// Migration is the record of an evacuation or of another move, as Nova's database has it. Its Dest is first the host
// that the request names, if any, and later the host that has claimed the instance.
type Migration struct {
	nova.Migration
	UUID string
	Kind Kind
	// Succeeded is when the record first became done or completed; zero until then.
	Succeeded time.Time
}

// migration is a record and its instance.
type migration struct {
	Migration
	of *instance
	job
}

// record makes the record of a move.
func (c *Cloud) record(kind Kind, i *instance, dest string, status nova.Status) *migration {
	m := &migration{of: i, Migration: Migration{UUID: UUID(c.rand), Kind: kind, Migration: nova.Migration{
		ID: len(c.migrations) + 1, Instance: i.id, Source: i.host, Dest: dest, Status: status, Created: seconds(c.now),
		Live: kind == LiveMigration, Evacuation: kind == Evacuation,
	}}}
	c.migrations = append(c.migrations, m)
	return m
}

func (c *Cloud) set(m *migration, status nova.Status) {
	m.Status, m.Updated = status, seconds(c.now)
	if m.Succeeded.IsZero() && (status == nova.StatusDone || status == nova.StatusCompleted) {
		m.Succeeded = c.now
	}
}

// Migrations gives the records of all moves from or to a host, or all if host is empty, oldest first. The records of a
// deleted instance are gone with it.
func (c *Cloud) Migrations(host string) []Migration {
	defer c.look()()
	var records []Migration
	for _, m := range c.migrations {
		if !m.of.deleted && (host == "" || host == m.Source || host == m.Dest) {
			records = append(records, m.Migration)
		}
	}
	return records
}
