package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides when a host restarts its nova-compute. Only a start completes evacuations in Nova, and only one per
// instance (nova/compute/manager.py, _destroy_evacuated_instances). The request goes into the record, and the host
// executes it: see gate.RestartWatch.

const (
	// MaxRestarts is the number of restarts that a host is asked for after one fencing.
	MaxRestarts = 5
	// RestartTimeout is how long a request may have no effect before an operator is asked. A nova-compute that has
	// stopped is reported by NotStarted instead.
	RestartTimeout = timing.ComputeShutdown + 2*time.Minute
	// RestartPause is the wait between the effect of one request and the next request. nova-compute completes the
	// evacuations early in its start, and should finish that.
	RestartPause = timing.ServiceDownTime / 2
)

// planComputeRestart handles a host whose nova-compute runs, and that has open evacuations. The order of the cases
// matters: the timers run only while nothing above them applies.
func (h *State) planComputeRestart() Step {
	last, needed := h.Restart, h.startsNeeded()
	awaited := last.Needed == needed // the last request has had no effect yet
	usedUp := !awaited && last.Number >= MaxRestarts
	// The guests of a host that ran during its evacuation may have the newer data, so an operator has to look first.
	splitBrain := h.Power == record.ComputeRunning
	// Unless the host is forced down, an instance can move back to it, and the start would destroy that guest.
	safe := h.Match.Service.ForcedDown && !splitBrain
	switch {
	case usedUp, !safe, !h.isNode(), !h.hasRestartWatch():
		return h.askForRestart()
	case !h.outboundEvacuation().IsZero():
		return h.wait(h.outboundEvacuation())
	case h.startMayDestroyOnlyGuest():
		return h.askForRestart()
	case !h.vetoes().Allow(permit.RestartCompute):
		return h.wait(notRestarted(h.Record, h.vetoes().Against(permit.RestartCompute)))
	case awaited && h.isRestartOverdue():
		s := h.askForRestart()
		s.Next.Restart = record.Restart{Number: MaxRestarts}
		return s
	case !h.ComputeProven, !awaited && last.Number > 0 && h.isRestartRecent():
		return h.wait(restarting(h.Host))
	}
	if wait, blocked := h.awaitStart(seemsStopped); blocked {
		return wait
	}
	if h.needsFreshVetoes() {
		return Step{Query: QueryVetoes}
	}
	if awaited && h.RequestsRestart() {
		return Step{}
	}
	s := h.wait(restarting(h.Host))
	s.Turn = nil // it is our turn already
	s.Next.Restart.At = h.Now
	if !awaited {
		s.Next.Restart.Number, s.Next.Restart.Needed = last.Number+1, needed
		s.Log = fmt.Sprintf("Nova has open evacuations from the host: asking it to restart nova-compute (%d of at most %d)",
			last.Number+1, MaxRestarts)
	}
	return s
}

// askForRestart leaves the restart to an operator.
func (h *State) askForRestart() Step { return withoutRequest(h.waitQuietly(h.restartRequest())) }

// startsNeeded returns the largest number of open evacuations of one instance.
func (h *State) startsNeeded() (most int) {
	open := map[string]int{}
	for _, instance := range h.openEvacuations() {
		open[instance]++
		most = max(most, open[instance])
	}
	return most
}

// startMayDestroyOnlyGuest reports whether an open evacuation's instance may still have its guest and disks on the host,
// and nowhere else. It has not if that evacuation or a later one has arrived, or an earlier start has completed it.
func (h *State) startMayDestroyOnlyGuest() bool {
	host, all := h.Match.Service.Host, h.evacuations()
	return slices.ContainsFunc(all, func(open nova.Migration) bool {
		settles := func(m nova.Migration) bool {
			ended := m.Status == nova.StatusDone || m.Status == nova.StatusCompleted
			return ended && m.Instance == open.Instance && m.Source == host && m.ID >= open.ID
		}
		return open.Source == host && open.AwaitsSource() && !slices.ContainsFunc(all, settles)
	})
}
