package rules

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// An instance has a host disk if its root disk is not a volume, or if it has an ephemeral disk. Swap does not count.
// A destination that does not find that disk makes a blank one, and the old host deletes the real one at its next start
// (seen on libvirt). Nova does not know which hosts find each other's disks, so operators declare it: SharedDisks.

// mayUseHostDisk reports whether an instance can have a host disk, by what Nova's list of instances tells.
func mayUseHostDisk(s nova.Server) bool { return s.FromImage || s.Ephemeral }

// HasDiskOf reports whether an instance has a host disk. While that depends on a fact that is missing, has is true.
func (h HostFacts) HasDiskOf(s nova.Server) (has bool, missing Fact) {
	if s.Ephemeral || !s.FromImage || len(s.Volumes) == 0 {
		return mayUseHostDisk(s), Nothing
	}
	onVolume, told := h.RootOnVolume[s.ID]
	if !told {
		return true, RootDisk
	}
	return !onVolume, Nothing
}

// SharesDiskOf reports whether an instance has a host disk that the host shares, so that it may only be sent to Peers.
// While that depends on a fact that is missing, shares is true if the host is known to share its disks.
func (h HostFacts) SharesDiskOf(s nova.Server) (shares bool, missing Fact) {
	switch {
	case !mayUseHostDisk(s):
		return false, Nothing
	case !h.HasAggregates:
		return false, Aggregates
	case !h.SharesDisks():
		return false, Nothing
	}
	return h.HasDiskOf(s)
}

// SharesDisks reports whether an aggregate of the host says that its hosts share their disks.
func (h HostFacts) SharesDisks() bool { return slices.ContainsFunc(h.Aggregates, sharing) }

// Peers returns the hosts with which the host shares its disks. The host itself is among them, if there are any.
func (h HostFacts) Peers() map[string]bool {
	peers := map[string]bool{}
	for _, a := range h.Aggregates {
		if !sharing(a) {
			continue
		}
		for _, host := range a.Hosts {
			peers[host] = true
		}
	}
	return peers
}

func sharing(a nova.Aggregate) bool { return strings.EqualFold(a.Metadata[SharedDisks], "true") }
