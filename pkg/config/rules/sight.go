package rules

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
)

// This file decides which hosts have an instance's disk. Evacuations, drains and forecasts all ask here.

// MarkLifetime is how much older than a host's last mark the one that another host finds may be, and still be fresh. An
// older one is in a copy of the storage, or in a storage that the host has lost.
const MarkLifetime = time.Hour

// Look is what one host's monitor has said about the disks of another host, the source.
type Look struct {
	// Err is why it has said nothing. The other fields are zero then.
	Err  error
	Kind instancemonitor.StorageKind
	// Mark is as in instancemonitor.DiskAnswer.
	Mark time.Time
	// Found has an entry for each instance about whose disk it is sure.
	Found map[string]bool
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
}

// IsKnownShared reports whether the source's disks were known to be shared before anybody was asked.
func (l Looks) IsKnownShared() bool { return len(l.KnownGroup) > 0 }

// IsFresh reports whether a host's mark shows that the host has used the storage until its end. last is as in
// Looks.LastMark. Either may be zero, which shows nothing.
func IsFresh(mark, last time.Time) bool {
	return !last.IsZero() && !mark.Before(last.Add(-MarkLifetime))
}

// Sight is whether a host has an instance's disk.
type Sight int

const (
	// Unknown: its monitor has not answered, or finds a disk that may be a stale copy.
	Unknown Sight = iota
	// No: its monitor finds no such disk.
	No
	// Declared: its monitor has not answered, and an operator has declared that it shares the source's disks.
	Declared
	// Yes: its monitor finds the disk, beside a fresh mark of the source or under such a declaration.
	Yes
)

// sight returns whether a host has an instance's disk. isDeclared is true if it is declared together with the source.
func (l Looks) sight(id, host string, isDeclared bool) Sight {
	look := l.By[host]
	isFound, hasAnswered := look.Found[id]
	isOtherStorage := l.HasMarked && look.Mark.IsZero() // no declaration makes that disk the source's
	switch {
	case !hasAnswered && isDeclared:
		return Declared
	case !hasAnswered:
		return Unknown
	case !isFound:
		return No
	case IsFresh(look.Mark, l.LastMark), isDeclared && !isOtherStorage:
		return Yes
	}
	return Unknown
}

// isFound reports whether any host has a disk of the instance, even one that may be a copy.
func (l Looks) isFound(id string) bool {
	for _, look := range l.By {
		if look.Found[id] {
			return true
		}
	}
	return l.WasFound[id]
}

// Reach is where an instance can go with its disk.
type Reach struct {
	// Hosts has the usable hosts by their Sight, in their order.
	Hosts [Yes + 1][]string
}

// ReachOf returns the reach of an instance of this host. usable are the other hosts that the scheduler could choose.
func (h HostFacts) ReachOf(id string, usable []string) (r Reach) {
	declared := h.Peers()
	for _, host := range usable {
		sight := h.Looks.sight(id, host, declared[host])
		r.Hosts[sight] = append(r.Hosts[sight], host)
	}
	return r
}

// SightOf returns whether one host has the disk of an instance of this host.
func (h HostFacts) SightOf(id, host string) Sight { return h.Looks.sight(id, host, h.Peers()[host]) }

// IsEverywhere reports whether the scheduler may choose: each usable host says yes, or is declared.
func (r Reach) IsEverywhere() bool { return len(r.Hosts[No])+len(r.Hosts[Unknown]) == 0 }

// Destinations returns the hosts to which the instance may go. Unless IsEverywhere, a request has to name one of them. A
// named request cannot have Nova check the disk, so a declaration is not enough for that.
func (r Reach) Destinations() []string {
	if r.IsEverywhere() {
		return slices.Sorted(slices.Values(slices.Concat(r.Hosts[Yes], r.Hosts[Declared])))
	}
	return r.Hosts[Yes]
}
