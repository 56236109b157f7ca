package report

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file accounts for the guest that a failed rebuild may leave. It works unknown to Nova, until it is removed for
// another rebuild on the same host. Its instance is then down twice.

// removedGuestOf returns the host on which nova-evac has last removed a leftover guest of an instance, or "".
func (b *builder) removedGuestOf(id string) (host string) {
	for _, e := range b.journal[id] {
		if e.Name == event.GuestRemoved {
			host = e.Dest
		}
	}
	return host
}

// leftoverTime returns for how long before end a leftover guest of an instance may have worked. Only the owner's
// journal has a removal. Any controller sees a second rebuild on one host, which also follows an operator's removal.
func (i Instance) leftoverTime(end time.Time) time.Duration {
	var from, to time.Time
	for n, failed := range i.Attempts {
		if failed.Dest == "" || failed.Result == AttemptSucceeded {
			continue
		}
		var until time.Time
		if failed.Dest == i.GuestRemovedOn {
			until = end
		}
		for _, retry := range i.Attempts[n+1:] {
			if retry.Dest == failed.Dest {
				until = timing.Earlier(stamped(retry.Began).latest, end)
			}
		}
		if until.IsZero() {
			continue
		}
		if from.IsZero() {
			from = stamped(failed.Began).earliest
		}
		to = timing.Later(to, until)
	}
	return max(to.Sub(from), 0)
}

// leftoverRemark returns what became of an instance's leftover guest, or "" if none was removed.
func (i Instance) leftoverRemark() string {
	if i.GuestRemovedOn == "" {
		return ""
	}
	return "a failed rebuild had left its guest on " + i.GuestRemovedOn + ", which may have worked until it was " +
		"shut down for another rebuild"
}
