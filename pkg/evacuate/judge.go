package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// judge returns the verdict on one instance that Nova has on the host. The first reason that applies counts. A new
// reason is a case here or, if the instance itself shows it, in stays.
func judge(of history.Instance, s Situation, p Policy) Verdict {
	i := Verdict{ID: of.Server.ID, Name: of.Server.Name, Tier: of.Tier}
	is := func(reason Reason) Verdict {
		i.State, i.Reason = reasons[reason], reason
		return i
	}
	a, tried := s.Attempts[i.ID]
	switch {
	case tried && a.newerThan(s.History.Began):
		i.State = Sent
		return i
	case of.Server.Partial && (tried && !a.Finished || of.Last != nil && of.Last.Open()):
		i.State = Rebuilding // as far as is known, so it keeps its slot
		return i
	case of.Server.Partial:
		return is(NotListed)
	case s.QueryErrors[i.ID] != nil && (of.ArrivedAfterFencing || !of.InProgress):
		return is(QueryFailed)
	case of.ArrivedAfterFencing:
		return is(ArrivedAfterFencing)
	case of.InProgress:
		i.State, i.Dest, i.Began = Rebuilding, of.Dest, of.Began
		return i
	case tried && a.lost(of):
		return is(AnswerLost)
	case s.InFlight.Open():
		return is(MayBeInFlight)
	}
	if reason := skipReason(of, p); reason != NoReason {
		return is(reason)
	}
	chosen, guest := p.Rules.Of(of.Server, s.Facts), s.guest(of)
	i.Decision.Rule, i.Decision.Stopped = chosen.Rule, chosen.Stopped
	var missing rules.Fact
	i.SharedDisk, missing = s.Facts.SharesDiskOf(of.Server)
	// The operator's choice leaves no instance on its host if an evacuation has left its
	// guest elsewhere, or if its disk is lost: on its host it has nothing to wait for.
	if (guest.State == history.NoGuest || guest.LiveMigrating) && !of.DiskLost() {
		i.Decision = chosen
		switch {
		case chosen.Missing != rules.Nothing:
			return is(RuleInputMissing)
		case chosen.Skip != rules.NoSkip:
			return is(ruleSkipReasons[chosen.Skip])
		case i.SharedDisk && missing == rules.Nothing && guest.MayRun() && !s.Facts.Peers()[guest.Host]:
			// A rebuild there would make a blank disk, and one anywhere else a second guest.
			return is(LocalDisk)
		}
	}
	if missing != rules.Nothing && guest.State != history.GuestHostUsable {
		i.Decision.Missing = missing
		return is(RuleInputMissing)
	}
	if reason := waitsForOwnHost(i, of, s); reason != NoReason {
		return is(reason)
	}
	if i.SharedDisk && !guest.MayRun() && waitsForPeer(of, s, p) {
		return is(NoPeer)
	}
	i.Reason = lastFailure(of, a)
	switch {
	case s.Now.Before(a.NotBefore):
		i.State = Failed
	case guest.State == history.GuestHostUnusable:
		i.State, i.GuestAt = Failed, guest.Host
	default:
		i.State, i.Reset = Waiting, resetFor(i, of, s)
	}
	return i
}

// resetFor returns the vm_state to which an instance has to be reset before it is sent; empty: it needs no reset.
func resetFor(i Verdict, of history.Instance, s Situation) string {
	// Before Zed, Nova refuses an instance that has a task (bug 1978983), and the dead host never ends the task.
	endTask := s.Attempts[i.ID].Conflict && of.Server.TaskState != ""
	switch {
	case i.Decision.Stopped && (mayForgetError(of, s) || !of.Server.Evacuable() && s.Facts.CanEvacuateStopped):
		return "active" // Nova starts what it evacuates from error
	case of.Server.VMState == "stopped" && of.Server.Starting() && i.Decision.Rule.Action != rules.Stopped:
		return "active" // its user has asked the dead host to start it
	case endTask && of.Server.VMState == "active":
		return "active"
	case endTask, !of.Server.Evacuable():
		return "error" // if this process dies now, the instance stays in error, which Nova evacuates
	}
	return ""
}

// mayForgetError reports whether an instance in error may be reset to active before it is sent.
// Nova can then stop it at its destination; from error, Nova starts it. The error has to stay while
// one of the instance's evacuations is open: nothing else shows that this evacuation has failed.
func mayForgetError(of history.Instance, s Situation) bool {
	return of.Server.VMState == "error" && s.Facts.CanEvacuateStopped && s.guest(of).State == history.NoGuest &&
		!slices.ContainsFunc(of.Evacuations, func(e history.Evacuation) bool {
			return e.Source == of.Server.Host && e.Open()
		})
}

// SkipReason returns the reason to leave an instance on its host if the host died now, or NoReason if it
// would be evacuated. If the aggregates of the host are not known, the host counts as being in none.
func SkipReason(server nova.Server, on rules.HostFacts, p Policy) Reason {
	on.HasAggregates = true
	if reason := skipReason(history.Instance{Server: server}, p); reason != NoReason {
		return reason
	}
	return ruleSkipReasons[p.Rules.Of(server, on).Skip]
}

// maxAttempts is how many failed tries prove that no other host takes an
// instance. With the pauses between them they take more than a minute.
const maxAttempts = 4

// peerTimeout is how long an instance with a shared disk waits for a peer to become usable, such as one that stands by.
const peerTimeout = time.Minute

// waitsForOwnHost returns the reason for which an instance waits for its own host, or NoReason. Either Nova evacuates nothing
// from the host's kind of hypervisor; or no other host takes the instance, and none has been added since.
func waitsForOwnHost(i Verdict, of history.Instance, s Situation) Reason {
	a := s.Attempts[i.ID]
	switch {
	case s.UnsupportedHypervisor != "" && of.Last == nil:
		return UnsupportedHypervisor
	case !s.CanReturn, !intact(of, s):
		return NoReason
	case of.NoValidHost() && of.NoValidHostCount(s.CapacitySince) >= maxAttempts:
		return NoCapacity
	case i.SharedDisk && len(s.peers()) == 0 && s.Now.Sub(s.CapacitySince) >= peerTimeout,
		i.SharedDisk && s.peersFull(of, s.CapacitySince) >= maxAttempts:
		return NoCapacity
	case a.Declined && a.Failures >= maxAttempts:
		return AlwaysRefused
	case failsEverywhere(i, of, s):
		return FailsEverywhere
	}
	return NoReason
}

// intact reports whether an instance can run on its host again. It has no guest elsewhere, and no evacuation that waits
// in a queue or for which the start of the host's nova-compute destroys its disk.
func intact(of history.Instance, s Situation) bool {
	return s.guest(of).State == history.NoGuest && !of.DiskMayBeLost()
}

// failsEverywhere reports whether enough rebuilds of an instance have failed: on as many hosts, or on all that it can be
// sent to.
func failsEverywhere(i Verdict, of history.Instance, s Situation) bool {
	failed := of.FailedOn(s.CapacitySince)
	if len(failed) < maxAttempts {
		return false
	}
	hosts := s.peers()
	if !i.SharedDisk {
		hosts = s.inZoneOf(of.Last.Dest, s.History.Destinations())
	}
	slices.Sort(failed)
	return len(slices.Compact(failed)) >= maxAttempts || len(s.untried(of, hosts)) == 0
}

// waitsForPeer reports whether an instance with a shared disk cannot be sent now: no peer is usable, or all have refused
// it and the pause after that is not over.
func waitsForPeer(of history.Instance, s Situation, p Policy) bool {
	if len(s.peers()) == 0 {
		return true
	}
	n := s.peersFull(of, time.Time{})
	return n > 0 && s.History.Age(of.Last.Created) < p.Backoff(n)
}

// ruleSkipReasons has the reason for each choice of the operator that leaves an instance on its host.
var ruleSkipReasons = map[rules.SkipReason]Reason{rules.ByRule: SkippedByRule, rules.LocalDisk: LocalDisk, rules.CannotStop: CannotStop}

// skipReason returns the reason for which an instance is not evacuated, if the instance itself shows it, and NoReason
// otherwise. Nova evacuates some vm_states, and refuses all else with 409 (see nova.Server.Evacuable).
func skipReason(of history.Instance, p Policy) Reason {
	server := of.Server
	switch {
	case server.VMState == "error" && p.LeaveError && of.Last == nil && !of.FailedBefore:
		return SkippedInError
	case !server.Evacuable() && !slices.Contains(p.ResetStates, server.VMState):
		return NotEvacuable
	case server.TaskState == "deleting", server.TaskState == "soft-deleting":
		return BeingDeleted // an evacuation would bring it back
	}
	return NoReason
}

// lastFailure returns why the last attempt to evacuate an instance came to nothing, or NoReason.
func lastFailure(of history.Instance, a Attempt) Reason {
	switch {
	case of.Failed:
		return RebuildFailed
	case of.Last != nil && of.Last.Outcome == history.Abandoned:
		return Abandoned
	case of.Last != nil && of.Last.Outcome == history.MessageLost:
		return MessageLost
	case a.Refused:
		return RequestFailed
	case of.Guest.State != history.NoGuest:
		return NoResult
	}
	return NoReason
}

// canRunOnSource reports whether an instance that would be sent can run on its host again instead. It
// must have no guest elsewhere, except one that a live migration may have left. And it must have
// no evacuation record for which the host's nova-compute destroys its disk at the next start.
func canRunOnSource(i Verdict, of history.Instance, s Situation) bool {
	guest := s.guest(of)
	return (i.State == Waiting || i.State == Failed && i.Reason != QueryFailed && i.Reason != NotListed) &&
		(guest.State == history.NoGuest || guest.LiveMigrating) && !of.DiskLost()
}

// guest returns where an instance may have a guest that Nova does not know of. What
// Nova shows now counts first, then what it has shown of this process's attempts.
func (s Situation) guest(of history.Instance) history.Guest {
	a, guest := s.Attempts[of.Server.ID], of.Guest
	if !guest.Exists && guest.Host == a.NoGuest.Dest && !guest.RecordUpdated.After(a.NoGuest.Updated) {
		guest = history.Guest{}
	}
	on := a.GuestOn
	if guest.State != history.NoGuest || on == "" {
		return guest
	}
	g := history.Guest{State: history.GuestHostUnusable, Host: on, Exists: true}
	switch service, listed := s.History.ServiceOf(on); {
	case !listed, service.ForcedDown:
		g.State = history.GuestDead
	case history.Usable(service):
		g.State = history.GuestHostUsable
	}
	return g
}

// mayHaveBeenStopped reports whether an instance that Nova would start may have been stopped before its last
// evacuation. If so, its actions have to tell. A rebuild makes a stopped instance active for a moment, and stops
// it after that (nova/compute/manager.py, _do_rebuild_instance): its destination may have died in between, even
// before the host's last fencing.
func mayHaveBeenStopped(of history.Instance) bool {
	unfinished := of.DiskMayBeLost() // an evacuation from the host has neither failed nor moved it
	return of.Server.VMState == "error" || of.Server.VMState == "active" && (of.Last != nil || of.ArrivedBeforeFencing || unfinished)
}
