package instancemonitor

import (
	"fmt"
	"time"
)

// This file has the request with which an evacuation finds and removes its leftover guests. Nova writes the time into
// each domain that it defines, so that time names one guest of an instance. A removal that is late, repeated or
// misdirected therefore ends no other. The JSON is the protocol: keys may be added, but never renamed.

const (
	// MaxGuestAge is the age, by its host's clock, from which a monitor refuses to remove a guest.
	MaxGuestAge = 30 * time.Minute
	// ShutdownTimeout is how long a guest has to obey its power button before it is destroyed. It is Nova's default.
	ShutdownTimeout = time.Minute
)

// GuestRequest asks a host for some of its guests, and may have some of them removed.
type GuestRequest struct {
	// Host is Nova's name of the host that is meant. Any other refuses the whole request.
	Host string `json:"host"`
	// Instances are IDs.
	Instances []string `json:"instances"`
	// Remove has, for some of them, the Created of a guest that is to be shut down and undefined. That begins unless
	// the instance has another guest by now, or the Guest has a Refusal. It deletes no disk. It outlasts the
	// connection, but not the monitor: a Guest that is no longer being removed, without a Refusal, needs it again.
	Remove map[string]time.Time `json:"remove,omitempty"`
}

// Guest is the domain of one instance, as libvirt had it after the monitor got a GuestRequest.
type Guest struct {
	// Created is when Nova defined the domain, in whole seconds by its host's clock. It is zero if unknown.
	Created time.Time `json:"created,omitzero"`
	State   State     `json:"state"`
	// IsBeingRemoved is true from the answer that accepts its removal until the domain is gone, or that has failed.
	IsBeingRemoved bool `json:"being_removed,omitempty"`
	// Refusal is why the monitor would not remove it, whether or not that was requested. It is empty if it would.
	Refusal Refusal `json:"refusal,omitempty"`
}

// Refusal is why a monitor keeps a guest. A later monitor may have more values.
type Refusal string

// The refusals.
const (
	// BlockDevice means that one of the guest's disks is a block device of its host, as volumes on iSCSI and Fibre
	// Channel are. That device would outlast the guest: the retry has the array unmap the volume, but Nova disconnects
	// nothing on a host that does not have the instance (nova/virt/block_device.py, _do_detach). os-brick later takes
	// the stale device for whichever volume gets the same LUN, which may be another project's (Cinder's bug 2004555).
	BlockDevice Refusal = "block_device"
	// KeepsGuests means that the monitor runs with --keep-leftover-guests.
	KeepsGuests Refusal = "keeps_guests"
	// TooOld means that the guest is older than MaxGuestAge, or that its age is unknown.
	TooOld Refusal = "too_old"
	// NoAccess means that the monitor cannot use the socket of libvirt that changes domains. Only a request to
	// remove the guest finds that out, and each such request tries again.
	NoAccess Refusal = "no_access"
	// RemovalFailed means that libvirt has failed to remove this very guest. The monitor's log says why.
	RemovalFailed Refusal = "failed"
	// Busy means that the guest migrates, or that libvirt or QEMU does not answer for it. Unlike the others, it may
	// pass by itself.
	Busy Refusal = "busy"
)

// Explain returns the refusal as a clause about the guest.
func (r Refusal) Explain() string {
	switch r {
	case BlockDevice:
		return "it has a block device, which would stay on the host and could lead to another volume"
	case KeepsGuests:
		return "the monitor runs with --keep-leftover-guests"
	case TooOld:
		return fmt.Sprintf("it is older than %.0f minutes, or its age is unknown", MaxGuestAge.Minutes())
	case NoAccess:
		return "the monitor cannot use libvirt's writable socket"
	case RemovalFailed:
		return "libvirt has failed to remove it"
	case Busy:
		return "it migrates, or libvirt does not answer for it"
	}
	return fmt.Sprintf("the monitor refuses with %q", string(r))
}
