package monitor

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	protocol "github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file decides whether the files that the monitor reads are those that nova-compute has read at its start. If it
// erred, it would vouch for a storage that Nova does not use, and an evacuation to this host would get a blank disk.
//
//	the files are older than the process                                believed
//	Kolla has copied them, before its script turned into nova-compute   believed
//	a guest that this process has built has a disk where the files say  believed
//	otherwise                                                           refused, until one of these holds

const (
	// startPrecision covers the rounding of a process's start. No Python has imported Nova by then.
	startPrecision = 10 * clockTick
	// kollaStartTime is how long Kolla's script may take to copy the files, and to set their permissions.
	kollaStartTime = time.Minute
)

// change is the last change of any source of the configuration. The times are Unix times in nanoseconds.
type change struct {
	File string `json:"changed_file"`
	// At also shows that an older file was put in its place, which cannot be told from a chmod. WrittenAt does neither.
	At        int64 `json:"changed_at"`
	WrittenAt int64 `json:"written_at"`
	// IsUnderKolla is true if Kolla's script has started the process. KollaCopiedAt is when it had copied the files, or
	// zero if it has left no sign of that.
	IsUnderKolla  bool  `json:"is_under_kolla"`
	KollaCopiedAt int64 `json:"kolla_copied_at"`
}

// precedesNova reports whether the change came before a process that has started at a time could read the files.
func (c change) precedesNova(started time.Time) bool {
	sinceStart := time.Unix(0, c.At).Sub(started)
	isEditOfCopy := c.KollaCopiedAt != 0 && c.WrittenAt > c.KollaCopiedAt
	isCopyOfKolla := c.IsUnderKolla && sinceStart <= kollaStartTime && !isEditOfCopy
	return sinceStart <= startPrecision || isCopyOfKolla
}

// believe fails unless a process is known to use the storage that its files name now.
func (c *compute) believe(ctx context.Context, limit time.Duration, p process, found configuration) error {
	if !found.IsLibvirt || found.precedesNova(p.id.started()) {
		return nil
	}
	isConfirmed, err := c.guestConfirms(ctx, limit, p, found.settings)
	if err != nil {
		return err
	}
	file := protocol.Printable(found.File)
	if !isConfirmed {
		return protocol.NewerSettings(file)
	}
	c.log.Infof("%s is newer than nova-compute, and a guest that it has built confirms the storage", file)
	return nil
}

// guestConfirms reports whether a process has given a guest a disk in the storage of these settings.
func (c *compute) guestConfirms(ctx context.Context, limit time.Duration, p process, s settings) (bool, error) {
	brief, cancel := withLibvirtTimeout(ctx)
	defer cancel()
	disks, err := c.disksBuiltBy(brief, p.id)
	if err != nil { // a restart of nova-compute helps all the same, and the report has libvirt's fault
		c.log.Debugf("look for a guest that nova-compute has built: %v", err)
	}
	isElsewhere := func(d guestDisk) bool { return d.kind != s.Kind || d.place != filepath.Clean(s.Name) }
	disks = slices.DeleteFunc(disks, isElsewhere)
	if len(disks) == 0 || s.Kind != protocol.Ceph {
		return len(disks) > 0, nil
	}
	// Another cluster can have a pool of that name, even with a copy of the disk.
	var result lookResult
	if err := p.run(ctx, lookScript, limit, lookRequest{Settings: s, ListsServers: true}, &result); err != nil {
		return false, fmt.Errorf("look at %s: %w", protocol.Printable(s.Name), err)
	}
	isOfCluster := func(server string) bool { return slices.Contains(result.Servers, server) }
	isInCluster := func(d guestDisk) bool { return slices.ContainsFunc(d.servers, isOfCluster) }
	return slices.ContainsFunc(disks, isInCluster), nil
}
