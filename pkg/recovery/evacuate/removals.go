package evacuate

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file decides which leftover guests the monitors remove, so that their instances can be rebuilt.
//
// The owner first sights a guest, and then polls Nova. If that poll has the instance in error on the fenced host, with no
// request under way, Nova can never adopt that very guest: every later rebuild refuses it. Its removal is then right
// however late it arrives, and needs no lock and no key in the record.
//
// The guest may be serving its users, so it is removed only if the retry is likely to work. A retry that has just found
// the guest shows that for Nova and the destination. Nothing shows it for Cinder and Neutron, so one guest goes first.

const (
	// maxRemovals limits how many guests of one instance are removed.
	maxRemovals = 3
	// proofLifetime is for how long the result of a retry shows what the next one would do.
	proofLifetime = 2 * time.Minute
	// healTimeout is for how long a working guest may wait for its removal before an operator is asked. While other
	// instances arrive, it waits longer.
	healTimeout = 10 * time.Minute
)

// Leftovers is what an evacuation knows of its leftover guests besides Nova's records.
type Leftovers struct {
	// Sightings are by instance. The map is nil if no monitor can be asked.
	Sightings map[string]Sighting
	// Vetoes are by host.
	Vetoes map[string]permit.Vetoes
	Proofs
}

// Proofs are the last times at which a retry after a removal has succeeded: of any instance, and of one with a volume.
type Proofs struct{ Rebuilt, RebuiltWithVolume time.Time }

// Removal names one guest that its monitor is to remove.
type Removal struct {
	ID, Name, Host string
	// Project is the ID of the instance's project.
	Project string
	// Created is as in instancemonitor.Guest.
	Created time.Time
	// HasDisk is true if the instance has a disk that is not a volume.
	HasDisk bool
}

// Keep is why nova-evac leaves a leftover guest alone.
type Keep int

// The values of Keep. Those from KeepForVeto on may end by themselves.
const (
	KeepNot Keep = iota
	// KeepUnasked: no monitor is asked, or the instance has another problem than one leftover guest.
	KeepUnasked
	KeepForSilence
	KeepForRefusal
	// KeepForeign: no rebuild since the fencing has started the guest.
	KeepForeign
	KeepForRelapses
	KeepForVeto
	KeepForDisk
	// KeepForFailure: another instance's guest was removed, and its retry has failed.
	KeepForFailure
)

// leftover is an instance that has or had a leftover guest.
type leftover struct {
	*Verdict
	inst  history.Instance
	guest Sighting
}

// leftoverHost returns the living host on which a rebuild may have left a guest of the instance, or "". It stays the same
// during a retry, and after that guest's removal.
func (s Situation) leftoverHost(inst history.Instance) string {
	if inst.Last == nil {
		return ""
	}
	host := inst.FoundGuestOn()
	if guest := s.guest(inst); guest.MayRun() {
		host = guest.Host
	} else if others := inst.OtherGuestHosts(""); inst.Failures() > 0 && len(others) == 1 {
		host = others[0]
	}
	if service, isListed := s.History.ServiceOf(host); !isListed || service.ForcedDown || host == inst.MigratedTo {
		return ""
	}
	return host
}

func leftoversOf(plan *Plan, s Situation) (all []leftover) {
	for n := range plan.Instances {
		i := &plan.Instances[n]
		if guest, isSighted := s.Leftovers.Sightings[i.ID]; isSighted && i.Reason != BeingDeleted {
			all = append(all, leftover{i, s.History.Instances[n], guest})
		}
	}
	return all
}

func (l leftover) hasVolume() bool { return len(l.inst.Server.Volumes) > 0 }

// isInterrupted reports whether the instance is down, or about to be, because its leftover guest is removed.
func (l leftover) isInterrupted() bool {
	isBeingRebuilt := !l.guest.Interrupted.IsZero() && l.State != record.InstanceFailed &&
		l.State != record.InstanceWaiting
	isHalfRemoved := !l.guest.Interrupted.IsZero() && l.guest.State == instancemonitor.ShutOff // its monitor has ended
	return l.isGone() || l.guest.IsBeingRemoved || l.guest.IsRequested || isBeingRebuilt || isHalfRemoved
}

// isGone reports whether a guest that has existed no longer does.
func (l leftover) isGone() bool {
	hasExisted := !l.guest.Interrupted.IsZero() || l.inst.FoundGuestOn() != ""
	return hasExisted && !l.guest.Since.IsZero() && !l.guest.Exists
}

// hasFailedAgain reports whether a retry has failed although the leftover guest was removed.
func (l leftover) hasFailedAgain() bool {
	return l.inst.HasFailedWithoutGuest() || l.isGone() && l.inst.HasFailedSinceFinding()
}

// whyKept returns why an instance's guest is not removed, apart from the other instances and from what a retry changes.
func (l leftover) whyKept(s Situation) Keep {
	host := l.guest.Host
	hasDisk, _ := s.Facts.HasDiskOf(l.inst.Server)
	switch lost := l.inst.LostGuests(host); {
	case !states[l.State].mustMove, l.Overdue, l.GuestAt != "", len(l.inst.OtherGuestHosts(host)) > 0:
		return KeepUnasked
	case l.guest.Err != nil:
		return KeepForSilence
	case l.guest.Refusal != "":
		return KeepForRefusal
	case lost == 0:
		return KeepForeign
	case lost > maxRemovals:
		return KeepForRelapses
	case !s.Leftovers.Vetoes[host].Allow(permit.RemoveGuest):
		return KeepForVeto
	case hasDisk && !s.Facts.Looks.By[host].Found[l.ID]: // the guest may be all that holds its disk open
		return KeepForDisk
	}
	return KeepNot
}

// isHealing reports whether nova-evac is expected to get the instance rebuilt, and has not stalled. It needs l.Kept.
func (l leftover) isHealing(s Situation) bool {
	isProgressing := !s.History.LastArrival.IsZero() && s.History.Age(s.History.LastArrival) < alertAfter
	switch {
	case l.Kept != KeepNot && l.Kept < KeepForVeto, s.failingFor(l.inst) >= healTimeout && !isProgressing:
		return false
	case l.isInterrupted():
		isOverdue := !l.guest.Interrupted.IsZero() && s.Now.Sub(l.guest.Interrupted) >= alertAfter
		return !isOverdue && !(l.isGone() && l.inst.HasFailedSinceFinding())
	}
	return l.guest.Exists || l.guest.Since.IsZero() && l.inst.Guest.Exists
}

// isCandidate reports whether nothing but a retry that finds the guest is missing for its removal. The others must not
// wait for an instance that fails for another cause, such as a full host. Nor must they wait for one with a user's task,
// which only an ordinary retry ends.
func (l leftover) isCandidate(plan Plan, s Situation) bool {
	hasFoundGuest := (l.inst.Guest.Exists || l.inst.MayHaveStartedGuest()) && l.inst.Server.TaskState == ""
	isOnlyObstacle := hasFoundGuest || states[l.State].holdsSlot
	return l.Kept == KeepNot && l.guest.Exists && isOnlyObstacle && plan.hasTurn(*l.Verdict) &&
		s.Obstacles[l.ID] == Obstacle{}
}

// planRemovals sets Plan.Remove, Plan.Hasten and Plan.Postpone, and the verdicts' fields about leftover guests.
func planRemovals(plan *Plan, s Situation, p settings.Policy) {
	all := leftoversOf(plan, s)
	hasFailure := slices.ContainsFunc(all, leftover.hasFailedAgain)
	var interrupted, candidates []leftover
	for _, l := range all {
		isAnothersFailure := func(other leftover) bool { return other.ID != l.ID && other.hasFailedAgain() }
		l.Kept = l.whyKept(s)
		if l.Kept == KeepNot && hasFailure && !l.isInterrupted() && slices.ContainsFunc(all, isAnothersFailure) {
			l.Kept = KeepForFailure
		}
		l.IsInterrupted = l.isInterrupted()
		if l.isHealing(s) {
			l.HealsOn = l.guest.Host
		}
		switch {
		case l.IsInterrupted:
			interrupted = append(interrupted, l)
		case l.isCandidate(*plan, s):
			candidates = append(candidates, l)
		}
	}
	if !plan.MaySend {
		return
	}
	for _, l := range interrupted {
		switch {
		case l.isGone() && l.inst.Guest.Exists:
			plan.Hasten = append(plan.Hasten, l.ID)
		case l.guest.IsRequested && !l.guest.IsBeingRemoved && l.isCandidate(*plan, s): // the request may be lost
			plan.removeOrRetry(l, s, history.Time{})
		}
	}
	isUnanswered := func(l leftover) bool { return l.guest.Since.IsZero() && l.guest.Err == nil }
	if len(candidates) > 0 && !slices.ContainsFunc(all, isUnanswered) && !mayTakeRoom(*plan, s) {
		chooseRemovals(plan, s, p, candidates, interrupted, hasFailure)
	}
	plan.postpone(candidates)
}

// postpone sets Plan.Postpone to the candidates that a retry has found, and that are not chosen.
func (p *Plan) postpone(candidates []leftover) {
	for _, l := range candidates {
		isChosen := slices.Contains(p.Hasten, l.ID) ||
			slices.ContainsFunc(p.Remove, func(r Removal) bool { return r.ID == l.ID })
		if l.State == record.InstanceFailed && l.inst.Guest.Exists && !isChosen && !l.BlocksLaterTiers {
			p.Postpone = append(p.Postpone, l.ID)
		}
	}
}

// mayTakeRoom reports whether the scheduler is about to place an instance that is really down. Nova has dropped the
// allocations of the leftover guests, so it may get their room.
func mayTakeRoom(plan Plan, s Situation) bool {
	return slices.ContainsFunc(plan.Instances, func(i Verdict) bool {
		isBeingScheduled := i.State == record.InstanceSent || i.NotBegun && s.History.Age(i.Began) < lateAfter
		isUnplaced := i.isReady() && plan.hasTurn(i) || isBeingScheduled
		return isUnplaced && !s.Leftovers.Sightings[i.ID].Exists && !i.IsInterrupted
	})
}

// chooseRemovals takes one candidate if nothing shows that a retry after a removal works, and otherwise as many as can be
// retried at once.
func chooseRemovals(plan *Plan, s Situation, p settings.Policy, candidates, interrupted []leftover, hasFailure bool) {
	isProven := func(l leftover) bool {
		rebuilt := s.Leftovers.Rebuilt
		if l.hasVolume() {
			rebuilt = s.Leftovers.RebuiltWithVolume
		}
		return !hasFailure && s.Now.Sub(rebuilt) < proofLifetime
	}
	if !slices.ContainsFunc(candidates, isProven) {
		if len(interrupted) == 0 && plan.Slots > 0 {
			first := max(slices.IndexFunc(candidates, leftover.hasVolume), 0)
			plan.removeOrRetry(candidates[first], s, s.History.LastArrival)
		}
		return
	}
	free := min(plan.Slots-countRebuildsBesides(*plan, s), plan.Burst, cmp.Or(plan.Width, plan.Slots)) - len(interrupted)
	router, on := newRouter(*plan, s), map[string]int{}
	take := func(l leftover) {
		on[l.guest.Host]++
		router.count(Send{ID: l.ID, Dest: l.guest.Host})
	}
	for _, l := range interrupted {
		take(l)
	}
	for _, l := range candidates {
		host := l.guest.Host
		isForecastToFit := router.outlook != nil && hasRoom(router.outlook.Fit(l.ID, host))
		switch {
		case free <= 0, !isProven(l), p.PerDestination > 0 && on[host] >= p.PerDestination:
			continue
		case isForecastToFit:
			plan.removeOrRetry(l, s, history.Time{})
		case on[host] == 0: // only a retry shows that it fits, and only until the next arrival
			plan.removeOrRetry(l, s, s.History.LastArrival)
		default:
			continue
		}
		free--
		take(l)
	}
}

func hasRoom(f Fit) bool { return !f.Refused && f.Free >= 1 }

// countRebuildsBesides counts the instances that hold a slot, and have no leftover guest.
func countRebuildsBesides(plan Plan, s Situation) (n int) {
	for _, i := range plan.Instances {
		if states[i.State].holdsSlot && !i.Overdue && !i.IsInterrupted && !s.Leftovers.Sightings[i.ID].Exists {
			n++
		}
	}
	return n
}

// removeOrRetry plans the removal of a guest if a recent retry has found it, and otherwise such a retry. That must not be
// older than since.
func (p *Plan) removeOrRetry(l leftover, s Situation, since history.Time) {
	inst := l.inst
	isAtRest := hasLeftoverGuest(*l.Verdict, inst, s) && inst.Last.Dest == l.guest.Host &&
		inst.Server.VMState == "error" && inst.Server.TaskState == ""
	switch {
	case !isAtRest:
	case !inst.Guest.Exists, s.History.Age(inst.Last.Created) > proofLifetime, inst.Last.Created.Before(since):
		p.Hasten = append(p.Hasten, l.ID)
	case l.guest.Since.Before(s.History.Began):
		hasDisk, _ := s.Facts.HasDiskOf(inst.Server)
		p.Remove = append(p.Remove, Removal{
			ID: l.ID, Name: l.Name, Project: l.Project, Host: l.guest.Host, Created: l.guest.Created, HasDisk: hasDisk,
		})
	}
}
