package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
)

// judge returns the verdict on one instance that Nova has on the host. The first reason that applies wins. Add a new
// reason as a case here or, if it follows from the instance alone, in skipReason.
func judge(inst history.Instance, s Situation, p settings.Policy) Verdict {
	i := Verdict{ID: inst.Server.ID, Name: inst.Server.Name, Project: inst.Server.Project, Tier: inst.Tier}
	a, tried := s.Attempts[i.ID]
	i.RequestError = a.Err
	switch {
	case tried && a.newerThan(s.History.Began):
		i.State = record.InstanceSent
		return i
	case inst.Server.Partial && (tried && !a.Finished || inst.LastIsOpen()):
		i.State = record.InstanceRebuilding // as far as is known, so it keeps its slot
		return i
	case inst.Server.Partial:
		return i.because(NotListed)
	case s.QueryErrors[i.ID] != nil && (inst.ArrivedAfterFencing || !inst.InProgress):
		return i.because(QueryFailed)
	case inst.ArrivedAfterFencing:
		return i.because(ArrivedAfterFencing)
	case hasCollided(inst):
		i.Began = inst.Last.Created
		return i.because(Collided)
	case inst.InProgress:
		i.State, i.Dest, i.Began, i.NotBegun = record.InstanceRebuilding, inst.Dest, inst.Began, inst.AwaitsDestination()
		return i
	case tried && a.lost(inst):
		return i.because(AnswerLost)
	case s.InFlight.Open():
		return i.because(MayBeInFlight)
	}
	return judgeResize(judgeIdle(i, inst, s, p), inst, s, p)
}

func (i Verdict) because(reason Reason) Verdict {
	i.State, i.Reason = reasons[reason], reason
	return i
}

// judgeIdle completes the verdict of an instance for which no request is under way.
func judgeIdle(i Verdict, inst history.Instance, s Situation, p settings.Policy) Verdict {
	a := s.Attempts[i.ID]
	if reason := skipReason(inst, p); reason != NoReason {
		return i.because(reason)
	}
	// This precedes the rules. If they skipped the instance, its host would be powered on, and Nova might start it there.
	if s.otherGuests(inst).Exist() {
		return i.because(SecondGuest)
	}
	decision, guest := p.Rules.Of(inst.Server, s.Facts), s.guest(inst)
	i.Decision.Rule, i.Decision.Stopped = decision.Rule, decision.Stopped
	var missing rules.Fact
	i.SharedDisk, missing = s.keepsDisk(inst, p)
	if !s.hasBegunToLeave(inst) { // otherwise it has nothing to wait for on its host, and no rule skips it
		i.Decision = decision
		isLocal := decision.Skip == rules.LocalDisk && !i.SharedDisk
		// A rebuild on that host would make a blank disk, and one anywhere else a second guest.
		isMigratedAway := i.SharedDisk && missing == rules.Nothing && guest.MayRun() && !s.AwaitsLooks &&
			disks.SightOf(s.Facts, i.ID, guest.Host) < disks.Declared
		switch {
		case decision.Missing != rules.Nothing:
			return i.because(RuleInputMissing)
		case isLocal && s.awaitsYes(inst.Server):
			return i.because(DiskInDoubt)
		case isLocal:
			return i.because(judgeKeptDisk(inst, s))
		case decision.Skip != rules.NoSkip && decision.Skip != rules.LocalDisk:
			return i.because(ruleSkipReasons[decision.Skip])
		case isMigratedAway:
			return i.because(LocalDisk)
		}
	}
	if missing != rules.Nothing && guest.State != history.GuestHostUsable {
		i.Decision.Missing = missing
		return i.because(RuleInputMissing)
	}
	i, diskReason := judgeDisk(i, inst, s, p)
	if diskReason != NoReason && diskReason != NoPeer {
		return i.because(diskReason)
	}
	if reason := waitsForOwnHost(i, inst, s); reason != NoReason {
		return i.because(reason)
	}
	isNamed := i.NeedsPeer && !guest.MayRun() && s.boundHost(inst) == ""
	if diskReason == NoPeer || isNamed && !s.Gap.IsOpen() && waitsForPeer(inst, s, p) {
		return i.because(NoPeer)
	}
	if inst.StaleRequestOn != "" {
		return i.because(StaleRequest)
	}
	i.Reason = lastFailure(inst, a)
	switch {
	case s.obstructed(i.ID) && guest.State != history.GuestHostUnusable:
		return i.because(Obstructed)
	case s.Now.Before(a.NotBefore), guest.MayRun() && s.isAwaited(guest.Host), s.Leftovers.Sightings[i.ID].isEnding():
		i.State = record.InstanceFailed
	case guest.State == history.GuestHostUnusable:
		i.State, i.GuestAt = record.InstanceFailed, guest.Host
	default:
		i.State, i.Reset = record.InstanceWaiting, resetFor(i, inst, s)
	}
	return i
}

// resetFor returns the vm_state to which an instance must be reset before its evacuation, or "" if it needs no reset.
func resetFor(i Verdict, inst history.Instance, s Situation) string {
	// Before Zed, Nova refuses an instance that has a task (bug 1978983), and the dead host never ends the task.
	endTask := s.Attempts[i.ID].Conflict && inst.Server.TaskState != ""
	switch {
	case i.Decision.Stopped && (mayForgetError(inst, s) || !inst.Server.Evacuable() && s.Facts.CanEvacuateStopped):
		return "active" // Nova starts what it evacuates from error
	case inst.Server.VMState == "stopped" && inst.Server.Starting() && i.Decision.Rule.Action != rules.Stopped:
		return "active" // its user has asked the dead host to start it
	case endTask && inst.Server.VMState == "active":
		return "active"
	case endTask, !inst.Server.Evacuable():
		return "error" // if this process dies now, the instance stays in error, which Nova evacuates
	}
	return ""
}

// mayForgetError reports whether an instance in error may be reset to active before its evacuation. Nova can then stop
// it on the destination, whereas it starts an instance evacuated from error. The error state must be kept while one of
// the instance's evacuations is open, because nothing else shows that this evacuation failed.
func mayForgetError(inst history.Instance, s Situation) bool {
	return inst.Server.VMState == "error" && s.Facts.CanEvacuateStopped && s.guest(inst).State == history.NoGuest &&
		!slices.ContainsFunc(inst.Evacuations, func(e history.Evacuation) bool {
			return e.Source == inst.Server.Host && e.Open()
		})
}

// SkipReason returns why an instance would be skipped if its host died now, or NoReason if it would be evacuated. An
// instance whose rules need an unknown fact is not skipped: it waits for that fact.
func SkipReason(server nova.Server, facts rules.HostFacts, p settings.Policy) Reason {
	if reason := skipReason(history.Instance{Server: server}, p); reason != NoReason {
		return reason
	}
	if staysResized(server, facts) {
		return NotEvacuable
	}
	skip := p.Rules.Of(server, facts).Skip
	mayHaveFailedToMove := server.VMState == "error" && facts.ForcedDown
	if skip == rules.LocalDisk && isIdle(server) && !mayHaveFailedToMove {
		return OffWithDisk
	}
	return ruleSkipReasons[skip]
}

// waitsForPeer reports whether all peers have rejected an instance with a shared disk, and the backoff has not expired.
func waitsForPeer(inst history.Instance, s Situation, p settings.Policy) bool {
	n := s.peersFull(inst, time.Time{})
	return n > 0 && s.History.Age(inst.Last.Created) < p.Backoff(n)
}

// ruleSkipReasons maps the skip reasons of package rules to those of this package.
var ruleSkipReasons = map[rules.SkipReason]Reason{
	rules.ByRule:     SkippedByRule,
	rules.LocalDisk:  LocalDisk,
	rules.CannotStop: CannotStop,
	rules.Amphora:    Amphora,
}

// skipReason returns why an instance is skipped, if that follows from the instance alone, and NoReason otherwise. Nova
// evacuates some vm_states, and refuses all others with 409 (see nova.Server.Evacuable).
func skipReason(inst history.Instance, p settings.Policy) Reason {
	server := inst.Server
	switch {
	case server.NeverRan:
		return NeverRan
	case server.VMState == "error" && p.LeaveError && inst.Last == nil && !inst.FailedBefore:
		return SkippedInError
	case !server.Evacuable() && !slices.Contains(p.ResetStates, server.VMState):
		return NotEvacuable
	case server.TaskState == "deleting", server.TaskState == "soft-deleting":
		return BeingDeleted // an evacuation would bring it back
	}
	return NoReason
}

// lastFailure returns why the last attempt to evacuate an instance failed, or NoReason.
func lastFailure(inst history.Instance, a Attempt) Reason {
	switch {
	case inst.Failed:
		return RebuildFailed
	case inst.Last != nil && inst.Last.Outcome == history.Abandoned:
		return Abandoned
	case inst.Last != nil && inst.Last.Outcome == history.MessageLost:
		return MessageLost
	case inst.Last != nil && inst.Last.Outcome == history.DiedWithController:
		return DiedWithController
	case a.Refused:
		return RequestFailed
	case inst.Guest.State != history.NoGuest:
		return NoResult
	}
	return NoReason
}

// canRunOnSource reports whether an instance that is due for evacuation can run on its own host instead. It must have
// no guest elsewhere, except one from a live migration, and no evacuation record that makes the host's nova-compute
// destroy its disk at the next start.
func canRunOnSource(i Verdict, inst history.Instance, s Situation) bool {
	guest := s.guest(inst)
	isInDoubt := i.Reason == QueryFailed || i.Reason == NotListed || i.Reason == Collided || i.Reason == SecondGuest
	return (i.State == record.InstanceWaiting || i.State == record.InstanceFailed && !isInDoubt) &&
		(guest.State == history.NoGuest || guest.LiveMigrating) && !inst.DiskLost()
}

// guest returns where an instance may have a guest that Nova does not know about. The current snapshot takes precedence
// over what this process learned from its earlier attempts.
func (s Situation) guest(inst history.Instance) history.Guest {
	return s.Attempts[inst.Server.ID].guest(inst, s.History)
}

// otherGuests returns the reported guests beside which an evacuation would start another. That excludes the one which
// Nova's records show: the request goes only to its host, where the hypervisor refuses it.
func (s Situation) otherGuests(inst history.Instance) history.OtherGuests {
	besides := []string{s.History.Host}
	if guest := s.guest(inst); guest.MayRun() {
		besides = append(besides, guest.Host)
	}
	return s.History.GuestReports.OtherGuests(inst.Server.ID, besides...)
}

// guest is Situation.guest for the instance of the attempt.
func (a Attempt) guest(inst history.Instance, h history.History) history.Guest {
	guest := inst.Guest
	if !guest.Exists && guest.Host == a.NoGuest.Dest && !guest.RecordUpdated.After(a.NoGuest.Updated) {
		guest = history.Guest{}
	}
	host := a.GuestOn
	if guest.State != history.NoGuest || host == "" || inst.HasOldDomainOn(host) {
		return guest
	}
	g := history.Guest{State: history.GuestHostUnusable, Host: host, Exists: true}
	switch service, listed := h.ServiceOf(host); {
	case !listed, service.ForcedDown:
		g.State = history.GuestDead
	case history.Usable(service):
		g.State = history.GuestHostUsable
	}
	return g
}

// mayHaveBeenStopped reports whether an instance that Nova would start may have been stopped before its last
// evacuation, in which case its actions must be checked. A rebuild makes a stopped instance briefly active and then
// stops it (nova/compute/manager.py, _do_rebuild_instance). Its destination may have died in between, even before the
// host's last fencing.
func mayHaveBeenStopped(inst history.Instance) bool {
	unfinished := inst.DiskMayBeLost() // an evacuation from the host has neither failed nor moved it
	return inst.Server.VMState == "error" ||
		inst.Server.VMState == "active" && (inst.Last != nil || inst.ArrivedBeforeFencing || unfinished)
}
