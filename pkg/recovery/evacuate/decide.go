package evacuate

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Decide returns the plan for a host in the given situation. It is a pure function. It judges each instance on its own,
// then the host, and then fills the free slots with instances of the current tier.
func Decide(s Situation, p settings.Policy) Plan {
	plan := Plan{Service: s.History.Service}
	s.AdmitRequested = s.AdmitRequested || s.Source == SourceRuns && s.Heartbeat == history.Alive && keepsAll(s)
	plan.OverdueAfter = s.History.OverdueAfter()
	verdicts := judgeAll(s, p)
	giveUp(verdicts, s)
	plan.Instances = slices.Grow(plan.Instances, len(verdicts))
	for n, i := range s.History.Instances {
		verdict := verdicts[n]
		if s.AdmitRequested && canRunOnSource(verdict, i, s) {
			verdict.State, verdict.Reason = reasons[HostAdmitted], HostAdmitted
		}
		if verdict.State == record.InstanceSkipped && s.guest(i).LiveMigrating && i.Server.VMState == "active" {
			if !s.NeverOff {
				plan.MarkError = append(plan.MarkError, verdict.ID)
			} else if !s.Source.On() {
				plan.PowerUnknown = true
			}
		}
		plan.Instances = append(plan.Instances, verdict)
	}
	decideHost(&plan, s)
	if plan.Returned { // its nova-compute has started already, and may be migrating these instances right now
		plan.MarkError = nil
	}
	chooseTier(&plan, s, p)
	inFlight, overdue := occupiedSlots(plan, s)
	plan.Slots, plan.Burst, plan.PerDestination = max(p.MaxInFlight-s.SlotsLent, 0), Burst-s.BurstLent, p.PerDestination
	plan.Width = s.Width
	ready := plan.Service.ForcedDown && !plan.ForceDown && s.Source.Safe()
	mayGetLost := len(s.LostHosts) > 0 || s.Gap.IsOpen()
	plan.Paused = ready && mayGetLost && plan.Count(record.InstanceWaiting) > 0
	plan.MaySend = ready && !mayGetLost
	planRemovals(&plan, s, p)
	if plan.MaySend {
		// If Nova's database has missed the end of a rebuild, Nova shows that rebuild for ever. So an overdue one gives
		// up its slot; but it may also be merely slow, so the load on the cloud doubles at most.
		free := plan.Slots - len(inFlight) + min(overdue, plan.Slots)
		wave := newWave(plan, s)
		headroom := wave.headroom(inFlight)
		if max(headroom, 0) < free {
			plan.Pace = wave.pace(inFlight)
		}
		send(&plan, s, p, min(free, headroom))
	}
	isBusy := len(inFlight)+len(plan.Send)+len(plan.MarkError) > 0
	// Even if nothing has to move, a host that may run must not count as evacuated: that would end its alert.
	plan.PowerUnknown = plan.PowerUnknown || s.Source.MayWrite() && !s.AdmitRequested
	plan.Finished = plan.Service.ForcedDown && !plan.ForceDown && !plan.PowerUnknown && !isBusy &&
		plan.count(func(m stateTraits) bool { return m.mustMove }) == 0
	plan.ChangesAt = until(plan, s)
	return plan
}

// decideHost sets the fields of the plan that concern the host itself.
func decideHost(plan *Plan, s Situation) {
	service := plan.Service
	// A heartbeat and an API request that changes the service both advance updated_at, and Nova does not distinguish
	// them. So the host counts as off if it sends no heartbeats and its machine is unreachable now. So it does if a
	// gate holds its nova-compute: the gate opens only after the evacuation, so waiting for heartbeats would deadlock.
	off := !service.Up && s.Heartbeat == history.Silent &&
		(s.MachineOff && s.Source.seemsOff() || s.Source == SourceGated)
	plan.Returned = !s.ForcedDownConfirmed && (backInService(s.History) || s.History.HeartbeatAfterFencing && !off)
	// Nova shows a dead host as up for a minute, so an operator's word needs a heartbeat or a machine that may be on.
	alive := s.Heartbeat == history.Alive
	plan.ReadyToEnable = plan.Returned && service.Up &&
		(alive && s.History.Intact || s.AdmitRequested && (alive || !s.MachineOff))
	disable, needed := service.ForceDownUpdate(s.DisabledReason)
	plan.Disable, plan.ForceDown = disable, needed && !s.ForcedDownConfirmed && !plan.Returned
	if service.ForcedDown && !s.Source.Safe() {
		plan.Held = plan.count(func(m stateTraits) bool { return m.mayRunOnSource })
	}
}

// backInService reports whether somebody has returned the host to service: its evacuations show that it was forced down
// before, and now it is up.
func backInService(h history.History) bool {
	return !h.Service.ForcedDown && h.Service.Up && h.EvacuationStarted
}

// keepsAll reports whether a host that is powered on again keeps its instances: no evacuation from or to it was
// requested, not even before the fencing. If the host may never have been off, an operator has to check first, because
// its fence device may have powered off another host.
func keepsAll(s Situation) bool {
	sent := func(i history.Instance) bool { return len(i.Evacuations) > 0 }
	return !s.History.EvacuationStarted && len(s.Attempts) == 0 && !s.NeverOff &&
		!slices.ContainsFunc(s.History.Instances, sent)
}

// occupiedSlots returns the instances that hold a slot, and how many of them are overdue.
func occupiedSlots(plan Plan, s Situation) (ids []string, overdue int) {
	for _, i := range plan.Instances {
		if states[i.State].holdsSlot {
			ids = append(ids, i.ID)
		}
		if i.Overdue {
			overdue++
		}
	}
	// A pending request holds its slot even if Nova no longer lists its instance: only the response gives its result.
	for id, a := range s.Attempts {
		if a.Pending && !s.History.HasInstance(id) {
			ids = append(ids, id)
		}
	}
	return ids, overdue
}

// send appends to plan.Send the evacuations to request now, at most one per free slot.
func send(plan *Plan, s Situation, p settings.Policy, slots int) {
	router := newRouter(*plan, s)
	for _, n := range sendingOrder(*plan, s, p) {
		if i := plan.Instances[n]; plan.hasTurn(i) && len(plan.Send) < slots {
			inst := s.History.Instances[n]
			fromError := cmp.Or(i.Reset, inst.Server.VMState) == "error"
			starts := !s.Facts.CanEvacuateStopped || fromError // Nova will start it
			request := router.route(Send{
				ID: i.ID, Reset: i.Reset, Stopped: i.Decision.Stopped && !starts, Retry: retryOf(inst),
				Stop:           i.Decision.Stopped && starts || inst.Server.VMState == "stopped" && fromError,
				Resize:         s.Resizes[i.ID].Status,
				CheckStopped:   mayHaveBeenStopped(inst),
				CheckCrashStop: inst.MayBeStoppedByCrash() && i.Decision.Rule.Action != rules.Stopped,
			}, i, inst)
			plan.Send = append(plan.Send, request)
		}
	}
}

// sendingOrder returns the indexes of the plan's waiting instances, in the order of their requests. In a narrowed wave
// those with fewer failures go first. Otherwise a few that always fail could take all its slots. An instance whose guest
// nova-evac has removed precedes them all, and one whose leftover guest still exists comes last.
func sendingOrder(plan Plan, s Situation, p settings.Policy) (order []int) {
	for n, i := range plan.Instances {
		if i.isReady() {
			order = append(order, n)
		}
	}
	rank := func(n int) int {
		switch i := plan.Instances[n]; {
		case i.IsInterrupted:
			return -1
		case s.Leftovers.Sightings[i.ID].Exists:
			return math.MaxInt
		case plan.Width > 0:
			return s.Attempts[i.ID].Failures
		}
		return 0
	}
	queried := order[:min(len(order), p.MaxInFlight)] // PendingQueries has not looked for the others' guests
	slices.SortStableFunc(queried, func(a, b int) int { return cmp.Compare(rank(a), rank(b)) })
	return order
}

// until returns the earliest time at which a timer changes the plan, or zero if there is none.
func until(plan Plan, s Situation) time.Time {
	if plan.Returned {
		return time.Time{}
	}
	first := plan.TierBegins
	for n, i := range plan.Instances {
		var t time.Time
		switch {
		case i.Reason == DiskInDoubt:
			t = s.diskWait(s.History.Instances[n].Server).Deadline()
		case i.State == record.InstanceFailed:
			t = s.Attempts[i.ID].NotBefore
		case i.State == record.InstanceUnconfirmed:
			t = cmp.Or(s.Attempts[i.ID].Lost.Until, s.InFlight.Until)
		}
		if t.After(s.Now) && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}
