package nova

import (
	"context"
	"slices"
)

// Bytes are the counters of one part of a live migration.
type Bytes struct {
	// Sent includes what was sent again because the guest has changed it, so it may be many times Total.
	Total, Sent int64
	// Remaining is what the current pass has yet to send. For memory it falls to nearly zero in each pass, and then
	// jumps to what the guest has changed meanwhile.
	Remaining int64
}

// MigrationProgress is how far a live migration has come. The source saves it every five seconds while libvirt's job
// runs, and no longer during the steps after the switch-over (nova/virt/libvirt/driver.py, _live_migration_monitor).
type MigrationProgress struct {
	// IsRunning is true if the status is still StatusRunning, which excludes StatusPostCopy.
	IsRunning bool
	// HasBytes is false until the source has saved any. Only the libvirt driver does.
	HasBytes bool
	// Memory is zero until libvirt has copied the disks, if it copies any.
	Memory, Disks Bytes
}

// listedProgress is an element of an instance's list of migrations in Nova's JSON.
type listedProgress struct {
	ID              int    `json:"id"`
	Status          Status `json:"status"`
	MemoryTotal     *int64 `json:"memory_total_bytes"`
	MemorySent      int64  `json:"memory_processed_bytes"`
	MemoryRemaining int64  `json:"memory_remaining_bytes"`
	DiskTotal       int64  `json:"disk_total_bytes"`
	DiskSent        int64  `json:"disk_processed_bytes"`
	DiskRemaining   int64  `json:"disk_remaining_bytes"`
}

// MigrationProgress returns the progress of a live migration. It is zero for one that has ended, and for one in
// post-copy, which Nova does not list (nova/db/main/api.py, migration_get_in_progress_by_instance).
func (c *Client) MigrationProgress(ctx context.Context, m Migration) (MigrationProgress, error) {
	r := request{op: "read the migration of instance " + m.Instance, path: serverPath(m.Instance, "/migrations")}
	listed, err := get[[]listedProgress](ctx, c, r, "migrations")
	n := slices.IndexFunc(listed, func(p listedProgress) bool { return p.ID == m.ID && p.Status == StatusRunning })
	if err != nil || n < 0 {
		return MigrationProgress{}, err
	}
	p := listed[n]
	if p.MemoryTotal == nil {
		return MigrationProgress{IsRunning: true}, nil
	}
	return MigrationProgress{IsRunning: true, HasBytes: true,
		Memory: Bytes{Total: *p.MemoryTotal, Sent: p.MemorySent, Remaining: p.MemoryRemaining},
		Disks:  Bytes{Total: p.DiskTotal, Sent: p.DiskSent, Remaining: p.DiskRemaining}}, nil
}
