package drain

import (
	"cmp"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// This file words the states and the causes of the stopped instances.

// isCold reports whether the verdict is about a cold migration.
func (v verdict) isCold() bool {
	isGeneral := slices.Contains([]Cause{SecondGuest, StuckTask, Unreadable, UnknownToNova, GuestDown}, v.cause)
	return !isGeneral && (v.isMovingCold() || v.hasErredCold() || v.needsColdMove())
}

func (v verdict) coldDest() string { return cmp.Or(v.cold.record.Dest, v.named) }

func (v verdict) describeColdMove() string {
	text := "to " + cmp.Or(v.coldDest(), "another host") + ", by cold migration"
	switch {
	case v.cold.record.Status == nova.StatusReverting, v.cold.record.Status == nova.StatusReverted:
		return text + ", which is being reverted"
	case v.awaitsEnding() && v.cold.sight == disks.Unknown:
		return text + ", which is confirmed only if the monitors show its disk there"
	}
	return text
}

// explainCold is explain for the verdicts that are isCold.
func (v verdict) explainCold() (why, choices string) {
	events := "To see what Nova has done: openstack server event list " + v.ID
	const check = "Check the storage and the monitors of both hosts: nova-evac check"
	switch v.cause {
	case ColdError:
		why = "its cold migration to " + v.coldDest() + " has left it in error on " + v.Host
		return why + " (" + record.Foreign(cmp.Or(v.FaultCause(), "Nova has no fault")) + ")",
			"Do not start or delete it before you have found its disk. That may be in " + v.cold.record.Source +
				"'s storage alone, in the directory " + v.ID + "_resize if it is a file. " + events
	case Unconfirmed:
		why = "its guest runs on " + v.Host + ", whose monitor does not show its disk"
		if v.cold.ending.wasRefused() {
			why = "Nova does not end its cold migration (" + nova.MessageOf(v.cold.ending.err) + ")"
		}
		return why, "A confirmation deletes the original disk, and a revert discards what the guest has written since. " +
			"Check its data, and then run 'openstack server resize confirm' or 'revert'."
	case Reverted:
		return "its cold migration was reverted, because the monitors did not show its disk on " + v.cold.revertedFrom +
			", or by its user", check
	case StuckMigration:
		return "its cold migration does not end", "Check nova-compute on both hosts, and repeat the command. " + events
	case NoSharedHost:
		return "it is stopped, and the monitor of no usable host shows its disk",
			"Enable a host with the same storage. If there is one, " + disks.InstallMonitors
	case LocalDisk:
		return "it is stopped, and no host can take it without a copy of its disk",
			"To copy the disk, add --copy-local-disks."
	case Refused:
		return "Nova has not begun its cold migration (" + nova.MessageOf(cmp.Or(v.cold.requestErr, nova.ErrAnswered)) + ")",
			events
	case Failed:
		setbacks := make([]setback, len(v.cold.setbacks))
		for n, s := range v.cold.setbacks {
			s.Host = cmp.Or(s.named, s.Host)
			setbacks[n] = s
		}
		return "its cold migration has failed (" + v.describeSetbacks(setbacks) + ")",
			"Nova needs room on the destination, and SSH between the hosts. " + events
	}
	return "it was not tried, because other migrations do not end, or have done harm", ""
}
