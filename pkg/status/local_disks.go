package status

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// The causes of a host that is protected in every way but for its instances' disks.
const (
	// LocalDisksNotChosen: running instances would wait for the host with their disks, only because nobody has chosen.
	LocalDisksNotChosen Cause = "local_disks_not_chosen"
	// DisksUnreachable: running instances have shared or declared disks, and no host could be chosen for them.
	DisksUnreachable Cause = "disks_unreachable"
	// DisksNotShared: the instance monitors contradict the host's declaration of shared disks.
	DisksNotShared Cause = "disks_not_shared"
	// StorageLost: the host no longer uses the storage that it has shared, as after the loss of its mount.
	StorageLost Cause = "storage_lost"
)

// isDiskSetting reports whether the cause lies in how the site's disks are set up. It may last for months.
func (c Cause) isDiskSetting() bool {
	return c == LocalDisksNotChosen || c == DisksUnreachable || c == DisksNotShared
}

// DiskPeersOf returns the other hosts that use the storage of a host now. The census may be nil.
func (c *Census) DiskPeersOf(host string) []string {
	if c == nil {
		return nil
	}
	for _, g := range c.Storages {
		if n := slices.Index(g.Hosts, host); n >= 0 {
			return slices.Concat(g.Hosts[:n], g.Hosts[n+1:])
		}
	}
	return nil
}

// storageLines returns a sentence for each shared storage, and one for all hosts that share with nobody. Each names at
// most limit hosts. The census may be nil.
func (c *Census) storageLines(limit int) (lines []string) {
	if c == nil {
		return nil
	}
	names := func(hosts []string) string {
		return hostname.Abridged(slices.SortedFunc(slices.Values(hosts), hostname.Compare), limit)
	}
	var alone []string
	for _, g := range c.Storages {
		if len(g.Hosts) == 1 {
			alone = append(alone, g.Hosts[0])
			continue
		}
		lines = append(lines, screen.OneLine("Disks shared in "+g.Storage()+": "+names(g.Hosts)+"."))
	}
	if len(alone) > 0 {
		lines = append(lines, screen.OneLine("Disks that no other host finds: "+names(alone)+"."))
	}
	return lines
}

// Storages renders which hosts share their disks. It returns "" if no monitor has told.
func Storages(view Viewer) string {
	var b strings.Builder
	for _, line := range view.Census.storageLines(hostname.MaxNamed) {
		b.WriteString(screen.Note(line, view.Terminal))
	}
	return b.String()
}
