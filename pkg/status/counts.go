package status

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// WithNewestCounts returns the polled hosts, each with the progress that a view has already shown if that is newer. A
// record lags behind its owner, so a poll returns older counts when the owner has died or does not answer in time.
// Failed and skipped instances, and every problem, are always those of the poll.
func WithNewestCounts(shown, polled []Host) []Host {
	hosts := slices.Clone(polled)
	for n, h := range hosts {
		was, _ := find(shown, h.Host)
		if !h.continues(was) || !isOlder(h.Counts, was.Counts) {
			continue
		}
		hosts[n].Done, hosts[n].Total = was.Done, was.Total
		if h.hasRoutineStatus() && was.Reason == record.ReasonInProgress { // its text would contradict the counts
			hosts[n].WaitingFor, hosts[n].Reason = was.WaitingFor, was.Reason
			hosts[n].Urgency, hosts[n].TimeoutSeconds = was.Urgency, was.TimeoutSeconds
		}
	}
	return hosts
}

// continues reports whether h and was describe the same unfinished evacuation. The generation does not suffice: it
// begins at 1 again after a host has returned to service.
func (h Host) continues(was Host) bool {
	sameFencing := h.Gen == was.Gen && h.Since.Unix() == was.Since.Unix() // a record stores whole seconds
	return sameFencing && h.isUnfinished() && was.isUnfinished()
}

func (h Host) isUnfinished() bool { return h.inProgress() || h.Phase == Held }

// hasRoutineStatus reports whether the status only says how far the evacuation is, or when it starts.
func (h Host) hasRoutineStatus() bool {
	awaitsOtherFailures := h.Reason == record.ReasonStorm && h.proceeds()
	return h.Reason == record.ReasonInProgress || h.Reason == record.ReasonDelay || awaitsOtherFailures
}

// isOlder reports whether the polled counts were taken before those that are shown. A record's time does not tell,
// because a takeover writes the record without counting. Done also falls when a user deletes an evacuated instance, but
// that leaves no more instances on the host.
func isOlder(polled, shown record.Counts) bool {
	if polled.Total == 0 { // not counted yet
		return true
	}
	moreRemain := polled.Total-polled.Done > shown.Total-shown.Done
	return polled.Done < shown.Done && moreRemain
}

// heldCounts gives a held host its number of instances, unless an owner has counted them.
func (s Sources) heldCounts(hosts []Host) []Host {
	for n, h := range hosts {
		if h.Phase == Held && h.Total == 0 {
			hosts[n].Total = s.Warnings.OnHeldHosts[h.Host]
		}
	}
	return hosts
}
