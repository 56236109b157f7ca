package drain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file words the cause of each instance, and what an operator can do.

func (v verdict) describeTask() string {
	switch {
	case v.isElsewhere():
		return "it is arriving"
	case v.needsReset():
		return errorAfterAbort + ". Its guest runs on " + v.source + " alone, so the drain resets it"
	case v.Busy():
		return "it has the task " + cmp.Or(v.TaskState, v.VMState)
	}
	return "its guest is off, and Nova has it as active"
}

// stateChoices make an instance active. Each is followed by its ID.
var stateChoices = map[string]string{
	"error":   "If its guest works, run: openstack server set --state active ",
	"rescued": "Have its user end the rescue: openstack server unrescue ",
	"resized": "Have its user confirm the resize: openstack server resize confirm ",
}

// explain returns the cause as a clause, and the choices as sentences.
func (v verdict) explain() (why, choices string) {
	if v.isCold() {
		return v.explainCold()
	}
	events := "To see what Nova has done: openstack server event list " + v.ID
	byState := cmp.Or(stateChoices[v.VMState], "Find out why: openstack server event list ") + v.ID
	switch v.cause {
	case SecondGuest:
		other := cmp.Or(strings.Join(v.activeOn, ", "), v.doubt.Dest, v.Host, "another host")
		why = "it may have a guest on " + other
		if v.mayHaveLostDisk() && len(v.activeOn) == 0 {
			why += ". " + diskWarning
		}
		return why, "Start and move nothing until you know which guest serves its users: " +
			"see 'Live migrations' in the manual. On each host, run: virsh domstate " + v.ID
	case UnknownToNova:
		return "libvirt runs this guest, and Nova does not know it", "To stop it on its host: virsh shutdown " + v.ID
	case Unreadable:
		return "Nova does not show it (" + record.Foreign(v.Fault) + ")", "Check the database of its cell."
	case Paused:
		if v.VMState != "paused" {
			return "libvirt has paused its guest", "To see why, on its host: virsh domstate --reason " + v.ID
		}
		return "it is paused, and repeated migrations can kill such a guest",
			"Have its user unpause it: openstack server unpause " + v.ID
	case WrongState:
		return "its guest runs, and Nova migrates no instance in the state " + v.VMState, byState
	case Refused:
		return "Nova has not begun its migration (" + nova.MessageOf(cmp.Or(v.requestErr, nova.ErrAnswered)) + ")", events
	case Failed:
		return v.explainFailure(byState)
	case NoSharedHost:
		if v.home != "" {
			return "its disk is shared, and the monitor of " + v.home + " does not find it",
				"Check the mount and the monitor of that host: nova-evac check"
		}
		return "its disk is shared or declared to be, and the monitor of no usable host finds it",
			"Enable a host with the same storage. If there is one, " + disks.InstallMonitors
	case LocalDisk:
		return "no host can take it without a copy of its disk",
			"To copy the disk, back it up and add --copy-local-disks: " + copyHazard + ". If other hosts share the " +
				"disk, check their mounts and their monitors: see 'Local disks' in the manual."
	case Aborted:
		if v.isInErrorByAbort() {
			return v.explainErrorAfterAbort()
		}
		return v.explainAbort()
	case StuckMigration:
		if v.mayBeForced() {
			return "its migration does not end: " + v.describeMigration(), "Check the network between both hosts. " +
				"Restart nothing on either: in post-copy each has a part of the guest's memory. " + events
		}
		return "its migration does not end: " + v.describeMigration(),
			"Check nova-conductor, and nova-compute on both hosts. " + events
	case StuckTask:
		return v.describeTask() + ", and that does not end", events
	case NotTried:
		return "it was not tried, because other migrations do not end, or have done harm", ""
	}
	return v.explainHarm(byState)
}

const diskWarning = "ITS DISK MAY BE INCOMPLETE: " + copyHazard

// explainHarm explains GuestDown and ArrivedInError.
func (v verdict) explainHarm(byState string) (why, choices string) {
	isPaused := v.PowerState == nova.PowerPaused
	if v.ownDomain != nil {
		isPaused = v.ownDomain.IsActive()
	}
	reboot := "openstack server reboot --hard " + v.ID // unlike a start, it works before Nova has stopped the instance
	switch {
	case !v.wentDown:
		why, choices = "its migration has left it in error on "+v.Host, byState
	case v.runs():
		why, choices = "its guest went down on "+v.Host+" after its migration, and runs again", "Check that it works."
	case isPaused:
		why = "its guest is paused on " + v.Host + " after its migration"
		choices = "To see why, on its host: virsh domstate --reason " + v.ID + ". To restart it: " + reboot
	default:
		why, choices = "its guest is off on "+v.Host+" after its migration", "To start it: "+reboot
	}
	if v.isInError() {
		why += " (" + v.reasonOf(v.lastSetback()) + ")"
	}
	if v.mayHaveLostDisk() {
		why += ". " + diskWarning
		choices = "A guest may boot from such a disk. Have its user check the data, or restore a backup, before it " +
			"serves again. To start it for that check: " + reboot
	}
	return why, choices
}

// reasonOf prefers a host's own reason to the conductor's, which is often only that no host is left.
func (v verdict) reasonOf(s setback) string {
	var fault string
	if !v.FaultAt.Before(v.latest.Created) {
		fault = v.FaultCause()
	}
	reason := cmp.Or(s.Reason, s.Message, fault, "only the log of nova-compute has the cause")
	if v.isInError() && s.Reason != "" && s.Message != "" { // an unexpected exception has only its class as the reason
		reason = s.Message
	}
	return record.Foreign(reason)
}

// describeSetbacks gives each reason once, after the hosts that it concerns.
func (v verdict) describeSetbacks(setbacks []setback) string {
	var reasons []string
	hosts := map[string][]string{}
	for _, s := range setbacks {
		reason, host := v.reasonOf(s), cmp.Or(v.harmingHost(), s.Host, s.record.Dest)
		if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
		if host != "" && !slices.Contains(hosts[reason], host) {
			hosts[reason] = append(hosts[reason], host)
		}
	}
	for n, reason := range reasons {
		if len(hosts[reason]) > 0 {
			reasons[n] = hostname.Abridged(hosts[reason], hostname.MaxNamed) + ": " + reason
		}
	}
	return strings.Join(reasons, "; ")
}

func (v verdict) explainFailure(byState string) (why, choices string) {
	hasHostsReason := func(s setback) bool { return s.Reason != "" || !s.isRefusal() }
	telling := lists.Filter(v.setbacks, func(s setback) bool { return hasHostsReason(s) })
	if len(telling) == 0 || v.isInError() {
		telling = []setback{v.lastSetback()}
	}
	why = "its migration has failed (" + v.describeSetbacks(telling) + ")"
	if v.isPostponed() && len(v.setbacks) == 0 {
		why = "its migration was aborted, because it " + v.firstTry.stall.describe()
	}
	if v.obstacle != nil {
		why += ", probably because " + v.obstacle.Explanation()
	}
	switch {
	case v.isInError():
		return why + ". It is in error now", byState
	case v.mayBeOff:
		return why + ", and its host has not confirmed that its guest runs",
			"Before you repeat the command, check on its host: virsh domstate " + v.ID
	case len(v.failedCopies()) > 0:
		return why, "See the log of nova-compute on " + v.source + ". If the guest itself is the cause, move it with a " +
			"reboot: openstack server migrate " + v.ID
	case hasHostsReason(telling[0]):
		return why, "Remove that cause, or enable a host that suits it."
	case v.obstacle != nil && v.obstacle.Remedy != "":
		return why, v.obstacle.Remedy
	}
	return why, "The logs of nova-scheduler and nova-conductor say why no host suits it."
}

// isStartedAfterBoot reports whether a supervisor starts the guest after it has gone down with its host.
func (v verdict) isStartedAfterBoot() bool { return v.VMState == "active" && !v.Busy() && !v.isGone }

// blamedHosts returns the hosts on which a migration has done harm, the destinations that have caused a copy to fail, and
// the sources that no guest can leave.
func blamedHosts(verdicts []verdict) []string {
	blamed := []string{}
	for _, v := range verdicts {
		for _, host := range without(v.failingHosts(), blamed) {
			if host == v.harmingHost() || v.blamesDestination(host, verdicts) {
				blamed = append(blamed, host)
			}
		}
	}
	for _, v := range verdicts {
		if v.failsEverywhere() && !slices.Contains(blamed, v.source) && keepsAllGuests(v.source, verdicts) {
			blamed = append(blamed, v.source)
		}
	}
	return blamed
}

// failsEverywhere reports whether copies have failed on several hosts, so that the guest or its source is the cause.
func (i instance) failsEverywhere() bool {
	return len(without(i.failingHosts(), []string{i.harmingHost()})) > 1
}

// blamesDestination reports whether a host is the likely cause of the instance's failed copy. A later arrival there
// excuses the host. So does an earlier one, unless the instance has shown elsewhere that it can move.
func (v verdict) blamesDestination(host string, verdicts []verdict) bool {
	excusesHost := func(other verdict) bool {
		hasArrived, isLater := other.state == Moved && other.Host == host, other.latest.ID > v.lastSetback().record.ID
		return hasArrived && (isLater || v.state != Moved)
	}
	return !v.failsEverywhere() && !slices.ContainsFunc(verdicts, excusesHost)
}

// keepsAllGuests reports whether no guest has left a source, and more than one has failed everywhere.
func keepsAllGuests(source string, verdicts []verdict) bool {
	failed := 0
	for _, v := range verdicts {
		switch {
		case v.source != source || !v.wasOnSource:
		case v.state == Moved:
			return false
		case v.failsEverywhere():
			failed++
		}
	}
	return failed > 1
}

// mountWarnings names the hosts that seem to share the instance's disk, and have failed the source's test of
// that. An evacuation has no such test.
func (v verdict) mountWarnings() (warnings []string) {
	isShared := v.choice.keepsDisks && !v.hasLocalDisk
	for _, s := range v.setbacks {
		if isShared && s.IsInSourceCheck && !v.wasPutInError {
			warnings = append(warnings, fmt.Sprintf("%s should share the disks of %s, and Nova has refused it (%s). "+
				"Check the mounts of both: an evacuation between them could lose disks",
				s.Host, v.source, record.Foreign(s.Reason)))
		}
	}
	return warnings
}

// failingHostAdvice says what to do about a host on which migrations have failed or done harm.
func failingHostAdvice(host string, isSource bool) string {
	if isSource {
		return "migrations have failed on their source, " + host + ". Check its nova-compute before you drain it again"
	}
	return fmt.Sprintf("migrations to %s have failed or done harm. Repair that host, or disable it with "+
		"'openstack compute service set --disable %[1]s nova-compute', before the next drain", host)
}
