package event

import (
	"slices"
	"time"
)

// queueSize is how many notifications can be queued.
const queueSize = 1000

// queue holds the notifications that wait for delivery, oldest first.
type queue []queued

type queued struct {
	Notification
	since time.Time
}

// priority orders deliveries. The lowest value is sent first, and dropped last.
type priority int

const (
	hostFailure priority = iota
	hostChange
	instanceChange
	// groupPart is last, because its group has said the same.
	groupPart
)

func (n Notification) priority() priority {
	if n.isPart() {
		return groupPart
	}
	switch n.Name {
	case Fenced, Unfenced:
		return hostFailure
	case Failed, NeedsLook, Working, NotVerified, DiskReplaced, GuestCrashed, GuestHung, GuestRestarted, GuestRemoved:
		return instanceChange
	}
	return hostChange
}

// push appends a notification. If the queue is full, it drops the newest of the least urgent ones. It returns how many
// it has dropped.
func (q *queue) push(n queued) (dropped int) {
	*q = append(*q, n)
	if len(*q) <= queueSize {
		return 0
	}
	victim := 0
	for at, other := range *q {
		if other.priority() >= (*q)[victim].priority() {
			victim = at
		}
	}
	*q = slices.Delete(*q, victim, victim+1)
	return 1
}

// next returns the index of the eligible notification to send next: the oldest of the most urgent ones. The changes of
// one host stay in order, so that the end of its last outage does not arrive after its next fencing.
func (q queue) next(eligible func(Notification) bool) (at int, found bool) {
	for n, other := range q {
		if eligible(other.Notification) && (!found || other.priority() < q[at].priority()) {
			at, found = n, true
		}
	}
	for n, earlier := range q[:at] {
		if eligible(earlier.Notification) && earlier.mustPrecede(q[at].Notification) {
			return n, true
		}
	}
	return at, found
}

// mustPrecede reports whether a later notification has to wait for n, however urgent it is. A group does not wait for
// the parts of an earlier one: there may be hundreds, and its own parts follow them.
func (n Notification) mustPrecede(later Notification) bool {
	if n.isPart() {
		return n.Host == later.Host
	}
	return n.priority() == hostChange && n.sharesHost(later)
}

// sharesHost reports whether two notifications are about a common host.
func (n Notification) sharesHost(other Notification) bool {
	return slices.ContainsFunc(n.hosts(), func(host string) bool { return slices.Contains(other.hosts(), host) })
}
