package evacuate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// This file tells an operator what the hosts have said about a disk.

// whoSaidWhat returns what some hosts have said about an instance's disk, as a list of clauses.
func (s Situation) whoSaidWhat(server nova.Server, hosts []string) string {
	refusing, byAnswer := s.History.RefusingHosts(), map[string][]string{}
	for _, host := range hosts {
		look, sight, answer := s.Facts.Looks.By[host], disks.SightOf(s.Facts, server.ID, host), "finds it"
		service, _ := s.History.ServiceOf(host)
		switch {
		case sight == disks.No:
			answer = "does not find it"
		case !service.Up:
			answer = "its nova-compute is down"
		case slices.Contains(refusing, host):
			answer = "Nova has not found it"
		case sight == disks.Yes:
		case look.Found[server.ID]:
			answer = "finds a disk, but no fresh mark of " + s.History.Host
		case look.IsPending:
			answer = errLate.Error()
		case look.Err != nil:
			answer = record.Foreign(look.Err.Error())
		case look.Kind != "":
			answer = "cannot read or write its directory"
		case sight == disks.Declared:
			answer = "only declared"
		case s.asksMonitors():
			answer = "has not answered"
		default:
			answer = "not declared"
		}
		byAnswer[answer] = append(byAnswer[answer], host)
	}
	var clauses []string
	for _, answer := range slices.Sorted(maps.Keys(byAnswer)) {
		clauses = append(clauses, hostname.Few(byAnswer[answer])+": "+answer)
	}
	return cmp.Or(strings.Join(clauses, "; "), "none is up and enabled")
}

// diskDoubtMessage reports that instances wait for a host to say that it has their disks.
func diskDoubtMessage(plan Plan, s Situation) record.Message {
	first := slices.IndexFunc(plan.Instances, func(i Verdict) bool { return i.Reason == DiskInDoubt })
	if first < 0 || plan.Held > 0 || s.isKeptBySilence(plan.Instances[first]) { // see silenceMessage
		return record.Message{}
	}
	server := s.History.Instances[first].Server
	whose := screen.Plural(plan.countFor(DiskInDoubt), "instance", "instances")
	if s.AwaitsLooks {
		return record.NoActionNeeded(record.ReasonInProgress, "The hosts are looking for the disks of "+whose+".", "")
	}
	asked := slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.History.Destinations(), s.silentHosts(server)))))
	return record.NoActionNeeded(record.ReasonInProgress,
		fmt.Sprintf("No host is known to have the disks of %s (%s).",
			whose, s.whoSaidWhat(server, asked)),
		fmt.Sprintf("nova-evac keeps asking until %s.", formatClock(s.diskWait(server).Deadline())))
}

// refusalMessage asks an operator to look at the hosts that have refused an instance, also if others have taken it.
func refusalMessage(plan Plan, s Situation) record.Message {
	hosts := s.History.RefusingHostsSinceFencing()
	explainsItself := func(i Verdict) bool { return i.Reason == DiskUnseen || i.Reason == DiskAtRisk }
	if len(hosts) == 0 || slices.ContainsFunc(plan.Instances, explainsItself) {
		return record.Message{}
	}
	return record.Message{
		Reason:  record.ReasonInstancesFailed,
		Problem: fmt.Sprintf("Shared disks of %s are missing on %s.", s.History.Host, namesOf(hosts)),
		Next:    "Nova has refused to replace them, and nova-evac retries.",
		Action:  "Mount Nova's instances there, or disable that host: openstack compute service set --disable HOST nova-compute",
	}
}

// localDiskMessage completes the message of an instance that is LocalDisk. stays is that of any instance that is skipped.
func localDiskMessage(i Verdict, inst history.Instance, s Situation, stays record.Message) record.Message {
	name, isSilent := displayName(i), len(s.silentHosts(inst.Server)) > 0
	if s.Facts.Looks.IsKnownShared() {
		return knownSharedMessage(name, inst, s, stays)
	}
	if !s.asksMonitors() {
		stays.Problem = name + " stays, because an evacuation might lose its local disk."
		return s.withWaysOut(stays)
	}
	stays.Problem = fmt.Sprintf("%s stays, because no other host is known to have its disk (%s).",
		name, s.whoSaidWhat(inst.Server, s.History.Destinations()))
	switch {
	case !isSilent && stays.NeedsOperator():
		return stays.Requiring(record.Steps(stays.Action, s.ifDeadForGood()))
	case !isSilent:
		return s.orGiveUpDisks(stays, "wait for the host")
	case s.hasMonitors():
		return stays.Requiring(record.Steps(checkMonitors, stays.Action, s.ifDeadForGood()))
	}
	return s.withWaysOut(stays)
}

// knownSharedMessage is localDiskMessage for a host whose disks are known to be shared. It quotes the known peers,
// since the other hosts have nothing to tell.
func knownSharedMessage(name string, inst history.Instance, s Situation, stays record.Message) record.Message {
	host, usable := s.History.Host, s.History.Destinations()
	var asked, absent []string
	for _, peer := range s.Facts.Looks.KnownGroup {
		switch {
		case peer == host:
		case slices.Contains(usable, peer):
			asked = append(asked, peer)
		default:
			absent = append(absent, peer)
		}
	}
	var said []string
	if len(asked) > 0 {
		said = append(said, s.whoSaidWhat(inst.Server, asked))
	}
	if len(absent) > 0 {
		said = append(said, hostname.Few(absent)+": not up and enabled")
	}
	stays.Problem = fmt.Sprintf("%s stays, because its host has shared its storage, and no peer can take its disk (%s).",
		name, cmp.Or(strings.Join(said, "; "), "none is left"))
	if len(s.silentHosts(inst.Server)) > 0 {
		return stays.Requiring(record.Steps(checkMonitors, stays.Action))
	}
	return stays
}

const checkMonitors = "Check the storage and the instance monitors of those hosts: nova-evac check"

// ifDeadForGood returns the step that gives the disks up, or "" unless they may be local.
func (s Situation) ifDeadForGood() string {
	if !disks.MaySeemLocal(s.Facts) {
		return ""
	}
	return "If the host is dead for good, to evacuate with blank disks: " + giveUpDisksCommand(s.History.Host)
}

// unseenDiskMessage is the message of an instance that is DiskUnseen or DiskAtRisk.
func unseenDiskMessage(i Verdict, inst history.Instance, s Situation) record.Message {
	host, name := s.History.Host, displayName(i)
	if bound := s.boundHost(inst); bound != "" {
		return record.Message{
			Reason: record.ReasonInstancesFailed,
			Problem: fmt.Sprintf("%s can only be retried on %s, which may lack its disk (%s).",
				name, bound, s.whoSaidWhat(inst.Server, []string{bound})),
			Next: "That host may have its guest or an earlier request, so it waits.",
			Action: record.Steps(fmt.Sprintf("Repair the storage of %s, and start its instance monitor.", bound),
				"Or power it off: nova-evac host --fence "+bound),
		}
	}
	m := record.Message{
		Reason: record.ReasonInstancesSkipped,
		Problem: fmt.Sprintf("No host can take %s with its disk (%s).",
			name, s.whoSaidWhat(inst.Server, s.History.Destinations())),
		Next: "Its disk is untouched. " + s.restartOutlook(),
	}
	remedy := checkMonitors
	switch {
	case !s.asksMonitors():
		remedy = "Check their mounts, or install the instance monitors: nova-evac check"
	case !s.hasMonitors():
		remedy = "If they share its storage, declare that: " + rules.DeclareShared
	}
	if i.Reason == DiskUnseen && s.isDisproved(inst) { // no monitor would notice the repair
		remedy = record.Steps(remedy, "After a repair, if the host stays down: nova-evac host --fence "+host)
	}
	switch {
	case i.Reason == DiskAtRisk:
		m.Reason = record.ReasonInstancesFailed
		m.Next = fmt.Sprintf("%s stays off, because its nova-compute may delete that disk.", host)
		m.Action = record.Steps(remedy, s.returnKnownPeer())
		if disks.MaySeemLocal(s.Facts) {
			m.Action = record.Steps(m.Action, "Or save its files, and evacuate with blank disks: "+giveUpDisksCommand(host))
		}
	case s.CanReturn:
		m.Action = record.Steps(remedy, s.ifDeadForGood())
	default:
		m.Action = record.Steps(remedy, "To start it there: nova-evac admit "+host, s.ifDeadForGood())
	}
	return m
}

// noPeer explains why an instance with a shared disk has no destination.
func noPeer(name string, inst history.Instance, s Situation) string {
	if peers := s.peers(inst.Server); len(peers) > 0 {
		return fmt.Sprintf("No host that shares the disk of %s accepts it (%s).", name, hostname.Few(peers))
	}
	return fmt.Sprintf("No host that shares the disk of %s is up and enabled.", name)
}

// providePeer returns the advice for an instance that has no peer and cannot run on its own host either. A fenced peer
// may be kept off because of this very instance, if the request to rebuild it is in that peer's queue. It may also be
// waiting for a peer itself, so the advice names several.
func providePeer(inst history.Instance, s Situation) string {
	steps := s.returnSteps(s.absentPeers(inst.Server))
	if steps == "" || len(s.peers(inst.Server)) > 0 {
		return "Free capacity on one of them, or enable one. To list the hosts: openstack compute service list"
	}
	return steps
}

// returnKnownPeer is providePeer for the hosts that are known to share the storage, and cannot be asked.
func (s Situation) returnKnownPeer() string {
	isNoPeer := func(host string) bool { return !slices.Contains(s.Facts.Looks.KnownGroup, host) }
	steps := s.returnSteps(lists.Without(s.History.UnusableHosts(), isNoPeer))
	if steps == "" {
		return "Or return a host that has the disk to service."
	}
	return record.Steps("Other hosts have shared its storage.", steps)
}

// returnSteps returns the commands that return some of the hosts to service, or "" if none would help.
func (s Situation) returnSteps(hosts []string) string {
	var steps []string
	for _, host := range hosts {
		service, _ := s.History.ServiceOf(host)
		if command := returnCommand(service); command != "" {
			purpose := "Return one of them to service"
			if len(steps) > 0 {
				purpose = "If that one cannot return"
			}
			steps = append(steps, purpose+": "+command)
		}
	}
	if len(steps) == 0 {
		return ""
	}
	steps = steps[:min(len(steps), 3)]
	if s.AdmitRequested { // perhaps for a peer's instance, and then each host waits for the other
		steps = append(steps, "If none can return, mount the storage on another host.")
	}
	return record.Steps(steps...)
}

// namesOf names hosts in a sentence. Nova may not have named some.
func namesOf(hosts []string) string {
	named := slices.DeleteFunc(slices.Sorted(slices.Values(hosts)), func(host string) bool { return host == "" })
	if len(named) == 0 {
		return "a destination"
	}
	return hostname.Few(slices.Compact(named))
}
