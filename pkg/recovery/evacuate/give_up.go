package evacuate

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides when an instance that may be evacuated waits for its own host instead. That is only another attempt:
// if the host does not boot, the supervisor fences it again, and Situation.CanReturn is false from then on.

const (
	// maxAttempts is the number of attempts that must have failed for a permanent cause. Their backoffs take 35 seconds.
	maxAttempts = 4
	// giveUpAfter is how long any other failure must have lasted. Most outages of a service are over by then.
	giveUpAfter = 10 * time.Minute
	// alertAfter is how long an instance may be down after failures before an operator is asked to act.
	alertAfter = 5 * time.Minute
)

// judgeAll returns the verdicts on all instances. Whether one should wait for its own host depends on the others.
func judgeAll(s Situation, p settings.Policy) []Verdict {
	all := make([]Verdict, 0, len(s.History.Instances))
	overdueAfter, staysOff := s.History.OverdueAfter(), false
	for _, inst := range s.History.Instances {
		i := judge(inst, s, p)
		if i.State == record.InstanceRebuilding && !i.Began.IsZero() {
			age := s.History.Age(i.Began)
			i.Overdue = age > overdueAfter || i.NotBegun && age > history.MinOverdue
		}
		staysOff = staysOff || i.Overdue || i.Reason == Collided || i.Reason == SecondGuest ||
			states[i.State].mustMove && s.failingFor(inst) >= giveUpAfter && !inst.InProgress && !intact(inst, s)
		all = append(all, i)
	}
	if staysOff && s.CanReturn { // nobody knows when the host can be powered on, so no instance waits for that
		s.CanReturn = false
		return judgeAll(s, p)
	}
	return all
}

// giveUp skips the instances whose failures have lasted giveUpAfter, if that lets the host be powered on once the open
// evacuations have ended, and if some instance can then start there. Otherwise they are all retried.
func giveUp(all []Verdict, s Situation) {
	var failing []*Verdict
	useful := false
	for n := range all {
		i, inst := &all[n], s.History.Instances[n]
		switch {
		case i.Overdue:
			return
		case i.State == record.InstanceSent || i.State == record.InstanceRebuilding:
			continue
		case i.State != record.InstanceSkipped && !keepsFailing(*i, inst, s):
			return
		case i.State != record.InstanceSkipped:
			failing = append(failing, i)
		}
		useful = useful || startsOnOwnHost(*i, inst)
	}
	if useful && s.CanReturn {
		for _, i := range failing {
			i.State, i.Reason = reasons[KeepsFailing], KeepsFailing
		}
	}
}

// keepsFailing reports whether an instance has been failing for giveUpAfter, has had an attempt since the last sign of
// improvement, and is safe on its own host.
func keepsFailing(i Verdict, inst history.Instance, s Situation) bool {
	a := s.Attempts[i.ID]
	hopeless := i.Reason == Obstructed || a.Finished && a.Answered.After(timing.Later(s.CapacitySince, a.Cleared))
	return hopeless && s.failingFor(inst) >= giveUpAfter &&
		canRunOnSource(i, inst, s) && i.Reason != RuleInputMissing && intact(inst, s)
}

// startsOnOwnHost reports whether powering the host on would bring an instance back.
func startsOnOwnHost(i Verdict, inst history.Instance) bool {
	return !inst.RebuildStarted() && inst.Server.VMState != "stopped" && i.Reason != OffWithDisk &&
		i.Reason != BeingDeleted && i.Reason != SkippedInError && i.Reason != ArrivedAfterFencing && i.Reason != NeverRan
}

// failingFor returns for how long an instance's evacuations have been failing or obstructed, or 0 if they have not.
func (s Situation) failingFor(inst history.Instance) (longest time.Duration) {
	if since := inst.FailingSince(); !since.IsZero() {
		longest = s.History.Age(since)
	}
	if a := s.Attempts[inst.Server.ID]; a.Failures > 0 && !a.FirstSent.IsZero() { // Nova keeps no record of a refusal
		longest = max(longest, s.Now.Sub(a.FirstSent))
	}
	if o := s.Obstacles[inst.Server.ID]; o.isFound() {
		longest = max(longest, s.Now.Sub(o.Since))
	}
	return longest
}

// waitsForOwnHost returns why an instance has to wait for its own host to return, or NoReason. Either Nova cannot
// evacuate from the host's hypervisor type, or the instance fails for a cause that is known to be permanent.
func waitsForOwnHost(i Verdict, inst history.Instance, s Situation) Reason {
	switch {
	case s.UnsupportedHypervisor != "" && inst.Last == nil:
		return UnsupportedHypervisor
	case !s.CanReturn, !intact(inst, s):
		return NoReason
	}
	return permanentFailure(i, inst, s)
}

// permanentFailure returns the reason if an instance's evacuation is known to fail until somebody intervenes, and
// otherwise NoReason. "No valid host" shows a lack of capacity only while placement responds.
func permanentFailure(i Verdict, inst history.Instance, s Situation) Reason {
	a, scheduled := s.Attempts[i.ID], timing.Later(s.CapacitySince, s.PlacementFailedAt)
	switch {
	case s.Obstacles[i.ID].Status.InError():
		return VolumeInError
	case inst.NoValidHost() && inst.NoValidHostCount(scheduled) >= maxAttempts,
		i.NeedsPeer && s.boundHost(inst) == "" && len(s.peers(inst.Server)) == 0 && s.diskWait(inst.Server).IsOverdue(),
		i.NeedsPeer && s.peersFull(inst, scheduled) >= maxAttempts:
		return NoCapacity
	case a.Declined && a.Failures-a.Excused >= maxAttempts:
		return AlwaysRefused
	case failsEverywhere(i, inst, s):
		return FailsEverywhere
	}
	return NoReason
}

// intact reports whether an instance can run on its host again: it has no guest elsewhere, and no evacuation that is
// still queued or that makes the host's nova-compute destroy its disk at startup.
func intact(inst history.Instance, s Situation) bool {
	return s.guest(inst).State == history.NoGuest && !inst.DiskMayBeLost()
}

// failsEverywhere reports whether at least maxAttempts rebuilds of an instance have failed, either on that many
// distinct hosts or on all possible destinations, and the last one for a permanent cause.
func failsEverywhere(i Verdict, inst history.Instance, s Situation) bool {
	failed := inst.PermanentFailures(s.CapacitySince)
	if len(failed) < maxAttempts {
		return false
	}
	hosts := s.peers(inst.Server)
	if !i.NeedsPeer {
		hosts = s.inZoneOf(inst.Last.Dest, s.History.Destinations())
	}
	slices.Sort(failed)
	return len(slices.Compact(failed)) >= maxAttempts || len(s.untried(inst, s.preferred(hosts))) == 0
}
