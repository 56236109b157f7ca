package rules

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file has what the monitors have said about a host's disks. The operator's rules need only whether any host has
// found a disk. Package disks decides which hosts have it.

// Look is what one host's monitor has said about the disks of another host, the source.
type Look struct {
	// Err is why it has said nothing. The other fields are zero then.
	Err  error
	Kind instancemonitor.StorageKind
	// Mark is as in instancemonitor.DiskAnswer.
	Mark time.Time
	// Found has an entry for each instance about whose disk it is sure.
	Found map[string]bool
	// IsPending is true while the monitor is at work on a question, and no earlier answer stands in for the result.
	IsPending bool
}

// LookOf returns the Look that a question has yielded.
func LookOf(q instancemonitor.DiskQuestion, answer instancemonitor.DiskAnswer, err error) Look {
	if err != nil {
		return Look{Err: err}
	}
	look := Look{Kind: answer.Kind, Mark: answer.Mark, Found: make(map[string]bool, len(q.Instances))}
	for _, id := range q.Instances {
		look.Found[id] = false
	}
	for _, id := range answer.Found {
		look.Found[id] = true
	}
	for _, id := range answer.Unknown {
		delete(look.Found, id)
	}
	return look
}

// Looks is what the monitors have said about the disks of one source. In the zero value none has said anything.
type Looks struct {
	// By has the looks by Nova's name of the host that has looked.
	By map[string]Look
	// LastMark is the time in the last mark that the source's monitor is known to have written, or else that of the
	// source's last sign of life. While it is zero, no mark is fresh.
	LastMark time.Time
	// HasMarked is true if the source's monitor is known to have written a mark.
	HasMarked bool
	// WasFound holds the instances whose disks an earlier answer has had. A host that falls silent gives no disk up.
	WasFound map[string]bool
	// KnownGroup has the hosts that were known to share the source's storage before anybody was asked, with the source.
	// It names no destination: only a yes does.
	KnownGroup []string
	// HasHadYes is true if a host has said yes to any disk of the source since its failure.
	HasHadYes bool
	// Mute has the hosts from which no yes is expected: those outside the cluster, and those whose monitors have never
	// left a mark. They are asked, but their silence delays nothing.
	Mute map[string]bool
}

// IsKnownShared reports whether the source's disks were known to be shared before anybody was asked.
func (l Looks) IsKnownShared() bool { return len(l.KnownGroup) > 0 }

// isFound reports whether any host has a disk of the instance, even one that may be a copy.
func (l Looks) isFound(id string) bool {
	for _, look := range l.By {
		if look.Found[id] {
			return true
		}
	}
	return l.WasFound[id]
}
