package evacuate

import (
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has Nova refuse to replace a disk that is declared as shared. Nova takes the flag for that only at a
// microversion in which a named host is forced: see nova.Client.EvacuateWithDisk. So before any refusal, only the
// requests for which the scheduler chooses carry the flag. One refusal shows that the declaration is not to be trusted.
// The scheduler would choose the same host again, so the requests then carry the flag and force a host.

// DiskCheck is which of an instance's requests have the destination look for its disk.
type DiskCheck int

const (
	// NeverChecked: it has only volumes, its disk is not declared as shared, or an operator has given that up.
	NeverChecked DiskCheck = iota
	// CheckedIfScheduled: those for which the scheduler chooses the destination.
	CheckedIfScheduled
	// AlwaysChecked: all, except one to a host on which a guest of it may run.
	AlwaysChecked
)

// maxRefusals is how many hosts may refuse an instance before it waits for its own host.
const maxRefusals = 4

// diskCheck returns the check of an instance's requests, or the fact that is missing for that. A refusal outlasts the
// declaration: an operator who withdraws that has not given up the disks.
func (s Situation) diskCheck(inst history.Instance) (DiskCheck, rules.Fact) {
	if s.afterRefusal != nil {
		if hasDisk, missing := s.Facts.HasDiskOf(inst.Server); hasDisk {
			return AlwaysChecked, missing
		}
	}
	isShared, missing := s.Facts.SharesDiskOf(inst.Server)
	if isShared {
		return CheckedIfScheduled, missing
	}
	return NeverChecked, missing
}

// judgeAfterRefusal completes the verdict of an instance whose requests are AlwaysChecked, and that has no guest
// elsewhere. Unless isFinal is true, a request may be sent.
func judgeAfterRefusal(i Verdict, inst history.Instance, s Situation, p settings.Policy) (_ Verdict, isFinal bool) {
	_, boundTo := inst.LostRequest()
	mayBeScheduled := len(inst.DiskRefusals()) == 0 && !i.NeedsPeer
	switch {
	case boundTo != "" && !inst.WasDeclaredDead():
		// Its retry must go to that host, where it has an allocation. Nova forces no such instance, and without the flag
		// the disk is at risk. So the request counts as one that is not proven lost, and an operator is asked.
		i.State, i.Dest, i.Began, i.NotBegun = record.InstanceRebuilding, boundTo, inst.Last.Created, true
		return i, true
	case s.AwaitsForecast:
		return i.because(DiskInDoubt), true
	case mayBeScheduled, len(s.afterRefusal.forcible(i, inst)) > 0:
		return i, false
	case s.Gap.IsOpen(): // hosts that have the disk may only seem to be down
		return i.because(DiskInDoubt), true
	case p.Rules.GivesUpDisks:
		i.DiskCheck = NeverChecked
		return i, false
	case !intact(inst, s):
		return i.because(DiskAtRisk), true
	}
	return i.because(DiskUnseen), true
}

// forcible returns the hosts that a request with the flag may force. The scheduler checks none of them. So they have to
// be in the same aggregates as the failed host, and the forecast must not rule them out.
func (r *router) forcible(i Verdict, inst history.Instance) []string {
	refused := inst.DiskRefusals()
	rejected := slices.Concat(inst.Rejections(timing.Later(r.s.PlacementFailedAt, r.s.CapacitySince)), r.s.Attempts[i.ID].RejectedHosts)
	if len(refused) >= maxRefusals || len(rejected) >= MaxRejections {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.usable), func(host string) bool {
		isRuledOut := r.outlook != nil && r.outlook.Fit(i.ID, host).Refused
		return !r.s.Alike[host] || isRuledOut || slices.Contains(refused, host) || slices.Contains(rejected, host)
	})
}

// forcedDestination returns the best of the forcible hosts, or "". A host that has refused another instance comes last.
// It is not excluded, because that instance's disk may be the one that is not shared.
func (r *router) forcedDestination(i Verdict, inst history.Instance) string {
	hosts := r.forcible(i, inst)
	trusted := slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { return slices.Contains(r.refusing, host) })
	if len(trusted) > 0 {
		hosts = trusted
	}
	return r.best(inst, r.s.preferred(hosts))
}

// refusalMessage asks an operator to look at the hosts that have refused an instance, also while all others take them.
func refusalMessage(plan Plan, s Situation) record.Message {
	hosts := s.History.RefusingHosts()
	explainsItself := func(i Verdict) bool { return i.Reason == DiskUnseen || i.Reason == DiskAtRisk }
	if len(hosts) == 0 || slices.ContainsFunc(plan.Instances, explainsItself) {
		return record.Message{}
	}
	return record.Message{
		Reason:  record.ReasonInstancesFailed,
		Problem: fmt.Sprintf("Disks of %s are declared as shared, but missing on %s.", s.History.Host, namesOf(hosts)),
		Next:    "Nova has refused to replace them, and nova-evac tries the other hosts.",
		Action:  "Check the mount of Nova's instances there, and the aggregates' " + rules.SharedDisks + ".",
	}
}

// unseenDiskMessage is the message of an instance that is DiskUnseen or DiskAtRisk.
func unseenDiskMessage(i Verdict, inst history.Instance, s Situation) record.Message {
	host, lacking := s.History.Host, inst.DiskRefusals()
	if len(lacking) == 0 {
		lacking = s.History.RefusingHosts()
	}
	m := record.Message{
		Reason:  record.ReasonInstancesSkipped,
		Problem: fmt.Sprintf("The disk of %s is declared as shared, but missing on %s.", displayName(i), namesOf(lacking)),
		Next:    fmt.Sprintf("It is started on %s when that host returns.", host),
	}
	giveUp := "evacuate with blank disks: nova-evac resume --give-up-disks " + host
	switch {
	case i.Reason == DiskAtRisk:
		m.Reason = record.ReasonInstancesFailed
		m.Next = fmt.Sprintf("%s stays off, because its nova-compute may delete that disk.", host)
		m.Action = record.Steps("Repair a mount, then: nova-evac host --fence "+host,
			"Or save its files, and "+giveUp)
	case s.CanReturn:
		m.Action = record.Steps("Check their mounts.", "If the host is dead for good, to "+giveUp)
	default:
		m.Action = record.Steps("To start it there: nova-evac admit "+host, "If the host is dead for good, to "+giveUp)
	}
	return m
}

// namesOf names hosts in a sentence. Nova may not have named some.
func namesOf(hosts []string) string {
	named := slices.DeleteFunc(slices.Sorted(slices.Values(hosts)), func(host string) bool { return host == "" })
	if len(named) == 0 {
		return "a destination"
	}
	return hostname.Few(slices.Compact(named))
}
