package rules

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// An instance has a host disk if its root disk is not a volume, or if it has an ephemeral disk; swap does not count.
// A destination that cannot find that disk creates a blank one, and the source deletes the original at its next
// start (seen on libvirt). Nova does not know which hosts share storage, so their monitors are asked: see looks.go.

// mayUseHostDisk reports whether an instance may have a host disk, judging by Nova's server listing alone.
func mayUseHostDisk(s nova.Server) bool { return s.FromImage || s.Ephemeral }

// HasDiskOf reports whether an instance has a disk in the host's instance storage, as opposed to volumes only. If
// the answer depends on a missing fact, it returns true and that fact.
func (h HostFacts) HasDiskOf(s nova.Server) (has bool, missing Fact) {
	if s.Ephemeral || !s.FromImage || len(s.Volumes) == 0 {
		return mayUseHostDisk(s), Nothing
	}
	onVolume, known := h.RootOnVolume[s.ID]
	if !known {
		return true, RootDisk
	}
	return !onVolume, Nothing
}

// SharesDiskOf reports whether an instance has a host disk that is declared as shared, or that another host has found.
// It may then go only where disks.ReachOf allows. If a fact is missing, shares is true if the disk would be one.
func (h HostFacts) SharesDiskOf(s nova.Server) (shares bool, missing Fact) {
	switch {
	case !mayUseHostDisk(s):
		return false, Nothing
	case !h.HasAggregates:
		return false, Aggregates
	case !h.mayShare(s.ID):
		return false, Nothing
	}
	return h.HasDiskOf(s)
}

func (h HostFacts) mayShare(id string) bool { return h.SharesDisks() || h.Looks.isFound(id) }

// SharesDisks reports whether the host is in an aggregate marked with SharedDisks.
func (h HostFacts) SharesDisks() bool { return slices.ContainsFunc(h.Aggregates, isSharing) }

// Peers returns the set of hosts that share storage with this host. Unless it is empty, it includes the host itself.
func (h HostFacts) Peers() map[string]bool {
	peers := map[string]bool{}
	for _, a := range h.Aggregates {
		if !isSharing(a) {
			continue
		}
		for _, host := range a.Hosts {
			peers[host] = true
		}
	}
	return peers
}

func isSharing(a nova.Aggregate) bool { return strings.EqualFold(a.Metadata[SharedDisks], "true") }

// GivesUpDiskOf reports whether an operator accepts that an instance loses its local disk.
func (r Set) GivesUpDiskOf(s nova.Server) bool { return r.localDisksOf(s) == Evacuate }

// MayReplaceDiskOf reports whether an instance may get a blank disk if no host finds its own. A choice about local
// disks does not apply to a host whose disks are known to be shared: its peers may merely be unable to answer.
func (r Set) MayReplaceDiskOf(s nova.Server, h HostFacts) bool {
	return r.GivesUpDisks || r.GivesUpDiskOf(s) && !h.Looks.IsKnownShared()
}

// leavesDiskOf reports whether an operator has chosen that an instance waits for its local disk.
func (r Set) leavesDiskOf(s nova.Server) bool {
	choice := r.localDisksOf(s)
	return choice != "" && choice != Evacuate
}

// localDisksOf returns what the operator has chosen for an instance's local disks: Evacuate, Leave, or "" for no choice.
func (r Set) localDisksOf(s nova.Server) string {
	override, isOverridden := s.ExtraSpecs[LocalDisks]
	switch {
	case r.GivesUpDisks, strings.EqualFold(override, Evacuate):
		return Evacuate
	case isOverridden: // an unknown value must not destroy a disk
		return Leave
	}
	return r.LocalDisks
}
