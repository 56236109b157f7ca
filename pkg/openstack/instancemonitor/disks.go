package instancemonitor

import (
	"errors"
	"strings"
	"time"
)

// This file has what a monitor says about its host's instance storage: the directory or the pool in which nova-compute
// keeps the disks that are not volumes. Each monitor writes a mark there, with its host's name and the time. Two hosts
// share their storage if one finds the other's mark. The JSON is the protocol: keys may be added, but never renamed.

// StorageKind is how nova-compute stores disks.
type StorageKind string

// The kinds of storage. They are stored in records, and never change.
const (
	// Files is a directory. A nova-compute that starts deletes the files of evacuated instances, unless it shares them.
	Files StorageKind = "files"
	// Ceph is a pool of RBD images. No returning host deletes those.
	Ceph StorageKind = "ceph"
	// LVM is a volume group, which Nova never shares.
	LVM StorageKind = "lvm"
)

// Storage is where a nova-compute looks for disks.
type Storage struct {
	// Host is that nova-compute's own name in Nova.
	Host string      `json:"host"`
	Kind StorageKind `json:"kind"`
	// Name is the path, the pool or the volume group. It is only for messages: equal names prove nothing.
	Name string `json:"name"`
}

// Marks is the part of a Report that shows who shares the host's storage. It is the result of the monitor's last
// attempt to write its mark, so a storage that hangs delays no report.
type Marks struct {
	Storage
	// Error is why that attempt has failed, or has not ended. The other fields are then those of the last success.
	Error string `json:"error,omitempty"`
	// Written is the time in the last mark that the monitor has written, or zero if it has written none since it
	// started.
	Written time.Time `json:"written,omitzero"`
	// Seen has the time in each mark that it found then, by Nova's name of the host. Each is by its writer's clock.
	Seen map[string]time.Time `json:"seen,omitempty"`
}

const (
	// MarkInterval is how often a monitor writes its mark.
	MarkInterval = time.Minute
	// SilentMarkInterval is how often it does so in a silence: its keepalive connections have timed out, and nobody has
	// reached it since. After LongSilence the interval is SlowSilentMarkInterval.
	SilentMarkInterval     = 2 * time.Second
	SlowSilentMarkInterval = 10 * time.Second
	LongSilence            = 10 * time.Minute
)

// DiskQuestion asks a host which of another host's disks it finds.
type DiskQuestion struct {
	// Source is Nova's name of that other host.
	Source string `json:"source"`
	// Instances are IDs. There may be none, to ask only for the mark.
	Instances []string `json:"instances,omitempty"`
	// Retired are hosts that Nova no longer lists. The monitor deletes their marks in the background, but never its
	// own; Marks.Seen shows the result. A question that only does this needs no Source.
	Retired []string `json:"retired,omitempty"`
}

// DiskAnswer is what a monitor has found after it got a DiskQuestion. It is never from a cache.
type DiskAnswer struct {
	Storage
	// Mark is the time in the source's mark, by the source's clock. It is zero if the storage has no such mark.
	Mark time.Time `json:"mark,omitzero"`
	// MarkInSilence is true if the source has written that mark in a silence. It writes an ordinary one as soon as it is
	// reached again. A monitor of 0.9.0 neither writes such marks nor tells them from others.
	MarkInSilence bool `json:"mark_in_silence,omitempty"`
	// Found are the instances that have a root disk or an ephemeral disk in the storage.
	Found []string `json:"found,omitempty"`
	// Unknown are those that may have one, in a directory that nova-compute cannot read or write. That is not a no.
	Unknown []string `json:"unknown,omitempty"`
}

const (
	// LookTimeout is how long a monitor's look may take, for its mark and for questions alike. The supervisors watch only
	// the marks, so a storage that takes its mark in time must also answer in time.
	LookTimeout = 20 * time.Second
	// QuestionTimeout is how long a monitor may take to answer a DiskQuestion: for a look that has just begun, and then
	// for its own.
	QuestionTimeout = 2*LookTimeout + time.Second
	// AskTimeout limits a GuestRequest to a host, with the search for its address. A DiskQuestion gets QuestionTimeout
	// more.
	AskTimeout = 10 * time.Second
)

// LookError is a monitor's own reason why it cannot look. Unlike other errors, it shows that the host has a monitor.
type LookError string

// Error returns the reason.
func (e LookError) Error() string { return string(e) }

// Is finds ErrStorageHangs at the end of a reason, which may begin with the place at which the monitor has looked.
func (e LookError) Is(target error) bool {
	return target == ErrStorageHangs && strings.HasSuffix(string(e), string(ErrStorageHangs))
}

// ErrStorageHangs means that a look has taken longer than LookTimeout. Its text is part of the protocol.
const ErrStorageHangs LookError = "the storage does not answer"

// IsLookError reports whether err wraps a LookError.
func IsLookError(err error) bool {
	_, isOwn := errors.AsType[LookError](err)
	return isOwn
}
