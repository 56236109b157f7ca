package evacuate

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// Decide says what to do for a host now. It asks nobody and changes nothing: everything
// that it needs is in the situation. First it judges each instance by itself, then the
// host. Then it fills the free slots with the instances whose turn it is.
func Decide(s Situation, p Policy) Plan {
	plan := Plan{Service: s.History.Service}
	s.AdmitRequested = s.AdmitRequested || s.Source == SourceRuns && s.Heartbeat == history.Alive && keepsAll(s)
	for _, i := range s.History.Instances {
		of := judge(i, s, p)
		if s.AdmitRequested && canRunOnSource(of, i, s) {
			of.State, of.Reason = reasons[HostAdmitted], HostAdmitted
		}
		if of.State == Skipped && s.guest(i).LiveMigrating && i.Server.VMState == "active" {
			if !s.NeverOff {
				plan.MarkError = append(plan.MarkError, of.ID)
			} else if !s.Source.On() {
				plan.PowerUnknown = true
			}
		}
		plan.Instances = append(plan.Instances, of)
	}
	decideHost(&plan, s)
	chooseTier(&plan, s, p)
	busy := busy(plan, s)
	plan.Slots = max(p.MaxInFlight-s.SlotsLent, 0)
	plan.MaySend = plan.Service.ForcedDown && !plan.ForceDown && s.Source.Safe()
	if plan.MaySend {
		busy += send(&plan, s, plan.Slots-busy)
	}
	plan.Finished = plan.Service.ForcedDown && !plan.ForceDown && !plan.PowerUnknown && busy+len(plan.MarkError) == 0 &&
		plan.count(func(m stateTraits) bool { return m.mustMove }) == 0
	plan.ChangesAt = until(plan, s)
	return plan
}

// decideHost decides what is to be done about the host itself.
func decideHost(plan *Plan, s Situation) {
	service := plan.Service
	// A heartbeat and a request that changes the service set the same stamp, and Nova does not tell
	// which it was. So the host counts as off if its nova-compute and its machine are silent now.
	off := s.MachineOff && !service.Up && s.Heartbeat == history.Silent && s.Source == SourceOff
	// The host's evacuations show that it was forced down before. Now it is up, so somebody has let it in.
	letIn := !service.ForcedDown && service.Up && s.History.EvacuationStarted
	plan.Returned = !s.ForcedDownConfirmed && (letIn || s.History.HeartbeatAfterFencing && !off)
	plan.ReadyToEnable = plan.Returned && service.Up && (s.Heartbeat == history.Alive && s.History.Intact || s.AdmitRequested)
	disable, needed := service.ForceDownUpdate(s.DisabledReason)
	plan.Disable, plan.ForceDown = disable, needed && !s.ForcedDownConfirmed && !plan.Returned
	if service.ForcedDown && !s.Source.Safe() {
		plan.Held = plan.count(func(m stateTraits) bool { return m.mayRunOnSource })
	}
}

// keepsAll reports whether a host that is on again keeps its instances: none was sent,
// from it or to it, not even before the fencing. If the host may never have been off,
// an operator has to look first: its power device may have switched off another host.
func keepsAll(s Situation) bool {
	sent := func(i history.Instance) bool { return len(i.Evacuations) > 0 }
	return !s.History.EvacuationStarted && len(s.Attempts) == 0 && !s.NeverOff && !slices.ContainsFunc(s.History.Instances, sent)
}

// slotTimeout is the longest time for which a rebuild holds its slot.
// A longer one goes on, and another instance is sent beside it.
const slotTimeout = 10 * time.Minute

// busy counts the slots that are taken.
func busy(plan Plan, s Situation) int {
	n := 0
	for _, i := range plan.Instances {
		// If Nova's database has missed the end of a rebuild, Nova shows that rebuild for ever.
		endless := i.State == Rebuilding && i.Dest != "" && s.History.Age(i.Began) >= slotTimeout
		if states[i.State].holdsSlot && !endless {
			n++
		}
	}
	// A request without an answer holds its slot even if Nova does not
	// list its instance any more: only the answer says what became of it.
	for id, a := range s.Attempts {
		if a.Pending && !s.History.HasInstance(id) {
			n++
		}
	}
	return n
}

// send adds to the plan the evacuations to send now, at most one for each free slot. It returns how many there are.
func send(plan *Plan, s Situation, slots int) int {
	router := newRouter(*plan, s)
	for n, i := range plan.Instances {
		if i.State == Waiting && plan.hasTurn(i) && len(plan.Send) < slots {
			of := s.History.Instances[n]
			fromError := cmp.Or(i.Reset, of.Server.VMState) == "error"
			starts := !s.Facts.CanEvacuateStopped || fromError // Nova will start it
			plan.Send = append(plan.Send, router.route(Send{
				ID: i.ID, Reset: i.Reset, Stopped: i.Decision.Stopped && !starts,
				Stop:         i.Decision.Stopped && starts || of.Server.VMState == "stopped" && fromError,
				CheckStopped: mayHaveBeenStopped(of), CheckCrashStop: of.MayBeStoppedByCrash() && i.Decision.Rule.Action != rules.Stopped,
			}, i, of))
		}
	}
	return len(plan.Send)
}

// until returns when the plan changes by itself at the earliest; zero: never.
func until(plan Plan, s Situation) time.Time {
	if plan.Returned {
		return time.Time{}
	}
	first := plan.TierBegins
	for _, i := range plan.Instances {
		var t time.Time
		switch i.State {
		case Failed:
			t = s.Attempts[i.ID].NotBefore
		case Unconfirmed:
			t = cmp.Or(s.Attempts[i.ID].Lost.Until, s.InFlight.Until)
		}
		if t.After(s.Now) && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	return first
}
