package evacuate

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file decides whether an instance with a disk that is not a volume can move. A destination that lacks the disk
// builds a blank one, so the hosts are asked, and disks.Reach has what they say. The first rule that applies wins:
//
//  1. A retry is bound to a host that may have its guest or a lost request. It waits if that host says no.
//  2. If every usable host says yes or is declared, the scheduler chooses, and Nova checks the disk.
//  3. Otherwise the request names a host that says yes. Nova cannot check the disk then.
//  4. With no such host, the instance waits for its own. local_disks=evacuate gives its disk up instead, unless that
//     is declared, found by any host, or known to be shared.

// maxRefusals is how often Nova may refuse an instance for lack of its disk before no declaration counts for it.
const maxRefusals = 4

// keepsDisk reports whether an instance has a disk that another host may have, and that its requests must not replace.
// That holds whatever local_disks says. If a fact is missing, the answer is provisional.
func (s Situation) keepsDisk(inst history.Instance, p settings.Policy) (keeps bool, missing rules.Fact) {
	if keeps, missing = s.Facts.SharesDiskOf(inst.Server); keeps || missing != rules.Nothing {
		return keeps, missing
	}
	hasDisk, missing := s.Facts.HasDiskOf(inst.Server)
	if !hasDisk {
		return false, rules.Nothing
	}
	// An earlier owner had a yes from a host that has died since. Or an operator has withdrawn a false declaration.
	mayHaveHadYes := s.asksMonitors() || s.Facts.Looks.IsKnownShared()
	wasSentOnYes := mayHaveHadYes && !p.Rules.MayReplaceDiskOf(inst.Server, s.Facts) && s.hasBegunToLeave(inst)
	if wasSentOnYes || s.hasRefusal() {
		return true, missing
	}
	return false, rules.Nothing
}

// hasBegunToLeave reports whether an evacuation has left a guest of an instance elsewhere, or has its host delete its disk.
func (s Situation) hasBegunToLeave(inst history.Instance) bool {
	guest := s.guest(inst)
	return guest.State != history.NoGuest && !guest.LiveMigrating || inst.DiskLost()
}

func (s Situation) hasRefusal() bool { return s.History.HasRefusal() }

// asksMonitors reports whether the hosts are asked for disks at all.
func (s Situation) asksMonitors() bool { return s.Facts.Looks.By != nil }

func (s Situation) reach(server nova.Server) disks.Reach {
	return disks.ReachOf(s.Facts, server.ID, s.History.Destinations())
}

// peers returns the usable hosts that a request may name if it has to keep the disk. A host for which Nova has
// contradicted its monitor is none.
func (s Situation) peers(server nova.Server) []string {
	refusing := s.History.RefusingHosts()
	return slices.DeleteFunc(s.reach(server).Hosts[disks.Yes], func(host string) bool {
		return slices.Contains(refusing, host)
	})
}

// needsPeer reports whether the scheduler must not choose for an instance whose requests keep its disk.
func (s Situation) needsPeer(inst history.Instance) bool {
	reach := s.reach(inst.Server)
	return !reach.IsEverywhere() || len(reach.Destinations()) == 0 || s.isDisproved(inst) ||
		disks.MayHaveOtherPool(s.Facts, inst.Server.ID)
}

// isDisproved reports whether Nova's refusals have ended the declarations for an instance, until the next fencing.
func (s Situation) isDisproved(inst history.Instance) bool {
	return len(inst.DiskRefusals()) >= maxRefusals && len(s.reach(inst.Server).Hosts[disks.Declared]) > 0
}

// boundHost returns the usable host that may have a guest of the instance or a lost request for it, or "". Any other
// destination could cause split brain.
func (s Situation) boundHost(inst history.Instance) string {
	if guest := s.guest(inst); guest.State == history.GuestHostUsable {
		return guest.Host
	}
	if _, host := inst.LostRequest(); host != "" && slices.Contains(s.History.Destinations(), host) {
		return host
	}
	return ""
}

// diskWait returns the facts of an instance's wait for a yes. Its time counts only while Nova hears all hosts.
func (s Situation) diskWait(server nova.Server) disks.Wait {
	return disks.Wait{Source: s.Facts, ID: server.ID, Reach: s.reach(server), IsSilent: len(s.silentHosts(server)) > 0,
		Since: timing.Later(s.CapacitySince, s.Silences[server.ID]), Now: s.Now,
		AsksMonitors: s.asksMonitors(), LacksFirstAnswers: s.AwaitsLooks,
		IsSourceOn: s.Source.On(), IsSourceFullMember: s.IsFullMember, IsInGap: s.Gap.IsOpen()}
}

// awaitsYes reports whether a host may yet say that it has an instance's disk, and the instance has to wait for that.
func (s Situation) awaitsYes(server nova.Server) bool { return s.diskWait(server).AwaitsYes() }

// judgeDisk completes the verdict of an instance that the operator's rules evacuate. It returns the reason for which the
// disk keeps it from moving now, or NoReason.
func judgeDisk(i Verdict, inst history.Instance, s Situation, p settings.Policy) (Verdict, Reason) {
	hasDisk, _ := s.Facts.HasDiskOf(inst.Server)
	bound, isWaived := s.boundHost(inst), p.Rules.GivesUpDisks
	isPending := hasDisk && disks.IsAnswerPending(s.Facts, i.ID)
	switch {
	case !hasDisk:
		return i, NoReason
	case s.AwaitsLooks:
		return i, DiskInDoubt
	case !i.SharedDisk && isPending: // no disk is given up while a host is looking for it
		return i, DiskInDoubt
	case !i.SharedDisk && !isWaived && bound == "" && s.Facts.Looks.HasMarked && s.awaitsYes(inst.Server):
		return i, DiskInDoubt // local_disks=evacuate gives up no disk that a silent host would find
	case !i.SharedDisk:
		return i, NoReason
	}
	i.NeedsPeer = s.needsPeer(inst)
	reason := NoReason
	switch {
	case bound != "" && s.lacksDisk(bound, inst):
		reason = DiskAtRisk
	case bound != "", s.guest(inst).MayRun(), !i.NeedsPeer:
	case len(s.peers(inst.Server)) == 0:
		reason = judgeWithoutPeer(inst, s)
	}
	switch {
	case reason != NoReason && isPending:
		reason = DiskInDoubt
	case reason != NoReason && isWaived:
		i.SharedDisk, i.NeedsPeer, reason = false, false, NoReason
	}
	return i, reason
}

// lacksDisk reports whether a retry on the host to which it is bound might get a blank disk.
func (s Situation) lacksDisk(bound string, inst history.Instance) bool {
	sight := disks.SightOf(s.Facts, inst.Server.ID, bound)
	// A rebuild that may have started a guest has passed Nova's check, unless its fault hides a refusal.
	isUnchecked := inst.HasHiddenRefusal(bound) || !s.guest(inst).MayRun() && s.hasRefusal()
	return sight == disks.No || sight != disks.Yes && isUnchecked
}

// judgeWithoutPeer returns the reason of an instance for which no host can be named, and the scheduler must not choose.
func judgeWithoutPeer(inst history.Instance, s Situation) Reason {
	switch {
	case s.Gap.IsOpen(): // the hosts that have the disk may only seem to be down
		return DiskInDoubt
	case len(s.silentHosts(inst.Server)) > 0 && s.awaitsYes(inst.Server):
		return DiskInDoubt
	case len(s.History.Destinations()) == 0, s.asksMonitors() && len(s.absentPeers(inst.Server)) > 0:
		return NoPeer
	case s.awaitsYes(inst.Server):
		return DiskInDoubt
	case !intact(inst, s):
		return DiskAtRisk
	}
	return DiskUnseen
}

// absentPeers returns the other hosts that say yes or are declared, and are not usable.
func (s Situation) absentPeers(server nova.Server) []string {
	reach := disks.ReachOf(s.Facts, server.ID, s.History.UnusableHosts())
	return slices.Sorted(slices.Values(slices.Concat(reach.Hosts[disks.Yes], reach.Hosts[disks.Declared])))
}
