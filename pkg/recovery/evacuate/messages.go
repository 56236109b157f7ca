package evacuate

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Messages returns the operator's status messages for a plan, the most important first. Nothing parses them.
func Messages(plan Plan, s Situation) []record.Message {
	if plan.Returned {
		return []record.Message{returnedMessage(plan, s)}
	}
	messages := []record.Message{forceDownMessage(plan, s.History.Host), splitBrainMessage(plan, s)}
	if len(plan.Instances) > plan.Count(record.InstanceSkipped) {
		messages = append(messages, writeStallMessage(s.Writes))
	}
	messages = append(messages, downBackendMessage(plan, s), silenceMessage(plan, s))
	messages = append(messages, messagingMessage(plan, s), notBegunMessage(plan, s),
		overdueMessage(overdueInstances(plan, false), plan, s), lostHostsMessage(plan, s), forbiddenMessage(plan, s))
	leftovers, covered := leftoverSummary(plan, s)
	messages = append(messages, leftovers)
	for _, state := range []record.InstanceState{record.InstanceFailed, record.InstanceUnconfirmed,
		record.InstanceSkipped} {
		messages = append(messages, stateSummary(plan, s, state, covered))
	}
	if leftovers.IsZero() { // otherwise it keeps the alert up during the retries
		messages = append(messages, cmp.Or(guestRetryMessage(plan, s), stillDownMessage(plan, s)), healingSummary(plan, s))
	}
	return append(messages, refusalMessage(plan, s), diskDoubtMessage(plan, s), progressMessage(plan), tierMessage(plan, s))
}

// forceDownMessage explains why the host is not forced down in Nova. It returns the zero Message if it is.
func forceDownMessage(plan Plan, host string) record.Message {
	switch {
	case plan.ForceDown:
		return record.NoActionNeeded(record.ReasonNotForcedDown,
			fmt.Sprintf("%s is being forced down in Nova.", host),
			"Evacuation starts after that, usually within seconds.")
	case !plan.Service.ForcedDown:
		// Somebody has cleared forced_down, and so believes that the host is alive. Its instances may be running there,
		// so nothing is submitted until forced_down is set again.
		return record.Message{
			Reason:  record.ReasonNotForcedDown,
			Problem: fmt.Sprintf("forced_down of %s was cleared in Nova while instances are still on it.", host),
			Next:    "nova-evac has paused the evacuation.",
			Action:  "If the host is off: " + forceDown(host),
		}
	}
	return record.Message{}
}

// fenceAdvice, followed by its name, is the advice for a host that is on and still has instances.
const fenceAdvice = "To power it off and evacuate them, if its fence device works: nova-evac host --fence "

// forceDown returns the command that sets forced_down for a host.
func forceDown(host string) string {
	return "openstack compute service set --down " + host + " nova-compute"
}

// splitBrainMessage describes the risk from a host that is powered on while instances still have to move off it. It
// returns the zero Message if there is no such risk.
func splitBrainMessage(plan Plan, s Situation) record.Message {
	host, signs := s.History.Host, "is on again"
	switch {
	case s.Source.MayWrite(), s.Source == SourceUnread && plan.Held > 0:
		return markMessage(host, s.Source)
	case len(plan.Instances) == plan.Count(record.InstanceSkipped),
		s.Source.seemsOff(),
		s.Source == SourceGated,
		s.Source == SourceUnknown && plan.Held == 0:
		return record.Message{}
	case s.Source == SourceUnknown:
		return record.NoActionNeeded(record.ReasonHostPoweredOn,
			fmt.Sprintf("%s may be on again.", host),
			fmt.Sprintf("%s on hold until that is known, within a minute.",
				screen.Plural(plan.Held, "instance is", "instances are")),
		)
	case s.Source == SourceRuns:
		signs = "is on again, with nova-compute"
	case plan.Held > 0 && keepsAll(s):
		m := record.NoActionNeeded(record.ReasonHostPoweredOn,
			fmt.Sprintf("%s is on again, and %s not moved.", host,
				screen.Plural(plan.Held, "instance was", "instances were")),
			"It returns to service with its instances when its nova-compute is running.",
		)
		if s.History.SinceFencing() > timing.MaxBoot { // each write of the record restarts the timeout of a message
			return m.Requiring("Check its console. If it is not booting: nova-evac host --fence " + host)
		}
		return m.Unless(timing.MaxBoot, "nova-evac host --fence "+host)
	}
	if plan.Held == 0 {
		return record.Message{
			Reason: record.ReasonHostPoweredOn,
			Problem: fmt.Sprintf("DANGER: %s %s, and destroys the disks of instances that are being evacuated.",
				host, signs),
			Next:   "nova-evac cannot stop it.",
			Action: "Stop nova-compute on the host immediately.",
		}
	}
	return record.Message{
		Reason:  record.ReasonHostPoweredOn,
		Problem: fmt.Sprintf("DANGER: %s %s, and %d of its instances may be running there.", host, signs, plan.Held),
		Next:    "nova-evac evacuates none of them, to avoid split brain.",
		Action: record.Steps(
			"To keep them there: nova-evac admit "+host,
			fenceAdvice+host),
	}
}

// markMessage says why a host's mark holds its evacuation.
func markMessage(host string, source SourceState) record.Message {
	switch source {
	case SourceUnread:
		return record.NoActionNeeded(record.ReasonHostPoweredOn,
			fmt.Sprintf("No other host has said yet whether %s still writes to the shared storage.", host),
			"Its evacuation waits for that, for a minute at most.")
	case SourceMayWrite:
		return record.NoActionNeeded(record.ReasonHostPoweredOn,
			fmt.Sprintf("%s has written to the shared storage until recently, and may still be on.", host),
			"It is evacuated once that has stopped, usually within a minute.")
	}
	return record.Message{
		Reason: record.ReasonHostPoweredOn,
		Problem: fmt.Sprintf("%s is recorded as off, but still writes to the shared storage: it is on. "+
			"It was declared off by mistake, or its fence device has switched another machine.", host),
		Next: "nova-evac evacuates nothing until that has stopped for a minute.",
		Action: record.Steps("Repair its network, and it returns to service. Or cut its power by hand.",
			"Check its fence device, and which machines are off."),
	}
}

// writeStallMessage reports that Nova's database seems to accept no writes, or returns the zero Message.
func writeStallMessage(w history.WriteTracker) record.Message {
	if w.StalledFor() <= history.WriteStallTimeout {
		return record.Message{}
	}
	return record.Message{
		Reason:  record.ReasonNovaUnavailable,
		Problem: fmt.Sprintf("Nova's database has accepted no writes since %s.", formatClock(w.NoneSince)),
		Next:    "Evacuations continue when it recovers.",
		Action:  "Check for a backup that locks it or a full disk, and that nova-conductor is running.",
	}
}

// lostHostsMessage explains a plan that is Paused for them.
func lostHostsMessage(plan Plan, s Situation) record.Message {
	if !plan.Paused || len(s.LostHosts) == 0 {
		return record.Message{}
	}
	return record.NoActionNeeded(record.ReasonDestinationLost,
		fmt.Sprintf("The cluster has lost %s, where Nova would still schedule instances.", hostname.Few(s.LostHosts)),
		fmt.Sprintf("The evacuation continues when Nova has detected that, within %.0f seconds.",
			timing.DownDetection.Seconds()))
}

// progressMessage reports how many instances are in progress, and how many are queued.
func progressMessage(plan Plan) record.Message {
	where, placed := map[string]int{}, 0
	for _, i := range plan.Instances {
		if i.State == record.InstanceRebuilding && i.Dest != "" {
			where[i.Dest]++
			placed++
		}
	}
	var on, parts []string
	for _, host := range slices.SortedFunc(maps.Keys(where), hostname.Compare) {
		on = append(on, fmt.Sprintf("%d on %s", where[host], host))
	}
	if n := plan.Count(record.InstanceRebuilding, record.InstanceSent) + len(plan.Send); n > 0 {
		text := fmt.Sprintf("%d starting on other hosts", n)
		if placed > 0 && placed < n {
			on = append(on, fmt.Sprintf("%d not placed yet", n-placed))
		}
		if len(on) > 0 {
			text += " (" + strings.Join(on, ", ") + ")"
		}
		parts = append(parts, text)
	}
	ready := plan.Count(record.InstanceWaiting) - plan.countFor(DiskInDoubt)
	if n := ready - plan.laterTierCount() - len(plan.Send); n > 0 && plan.Held == 0 {
		why := fmt.Sprintf("%d at a time", plan.Slots)
		switch plan.Pace {
		case PacedByDestinations:
			why = "so that no destination is overloaded"
		case PacedByCinder:
			why = "so that Cinder is not overloaded"
		case PacedByFailures:
			why = fmt.Sprintf("%d at a time, because rebuilds have failed", plan.Width)
		}
		parts = append(parts, fmt.Sprintf("%d queued (%s)", n, why))
	}
	if len(parts) == 0 {
		return record.Message{}
	}
	return record.NoActionNeeded(record.ReasonInProgress, "Instances: "+strings.Join(parts, ", ")+".", "")
}

// tierMessage explains what the instances of later tiers are waiting for.
func tierMessage(plan Plan, s Situation) record.Message {
	n := plan.laterTierCount()
	if n == 0 || plan.Held > 0 {
		return record.Message{}
	}
	if !plan.TierBegins.IsZero() {
		return record.AsConfigured(record.ReasonDelay,
			fmt.Sprintf("Tier %d starts at %s (tier_delay); %s for it.",
				plan.Tier, formatClock(plan.TierBegins), screen.Plural(n, "instance waits", "instances wait")),
			"",
		)
	}
	var first []string
	for _, i := range plan.Instances {
		if i.BlocksLaterTiers {
			first = append(first, displayName(i))
		}
	}
	return record.NoActionNeeded(record.ReasonInProgress,
		fmt.Sprintf("%s for tier %d to be running: %s.",
			screen.Plural(n, "instance of a later tier waits", "instances of later tiers wait"), plan.Tier,
			s.few(first)),
		fmt.Sprintf("A rebuild holds later tiers back for %.0f minutes at most.", history.MaxOverdue.Minutes()),
	)
}

// displayName returns an instance's name, or its id if it has none.
func displayName(i Verdict) string { return record.QuoteName(cmp.Or(i.Name, i.ID)) }

// instanceMessages returns, by instance id, the message of each failed, unconfirmed or skipped instance.
func instanceMessages(plan Plan, s Situation) map[string]record.Message {
	all := map[string]record.Message{}
	for n, i := range plan.Instances {
		if slices.Contains([]record.InstanceState{record.InstanceFailed, record.InstanceUnconfirmed,
			record.InstanceSkipped}, i.State) {
			all[i.ID] = instanceMessage(i, s.History.Instances[n], s)
		}
	}
	if l := findLeftovers(plan, s); l.needHold() {
		l.referToProcedure(all)
	}
	return all
}

// instanceMessage explains why an instance is in its state, what happens next, and what an operator can do.
func instanceMessage(i Verdict, inst history.Instance, s Situation) record.Message {
	name, host := displayName(i), s.History.Host
	// A skipped instance runs again when its host does.
	skipped := func(problem string, args ...any) record.Message {
		m := record.NoActionNeeded(record.ReasonInstancesSkipped, fmt.Sprintf(problem, args...), s.restartOutlook())
		if !s.CanReturn && s.Source != SourceRuns {
			// The host may have been shut down for a repair.
			return m.Requiring(fmt.Sprintf("To start it, wait until all other instances have moved. "+
				"Then, if nobody is working on %s, purge its RPC queue and power it on.", host))
		}
		return m
	}
	failed := func(problem string, args ...any) record.Message {
		if m := skipped(problem, args...); !s.CanReturn {
			return m
		}
		return waitsAfterFailures(fmt.Sprintf(problem, args...), inst, host, s.failingFor(inst))
	}
	if guest := s.guest(inst); i.State == record.InstanceSkipped && i.Reason != BeingDeleted && guest.LiveMigrating &&
		guest.MayRun() {
		return record.Message{Reason: record.ReasonInstancesSkipped, Problem: mayHaveMigrated(name, guest.Host),
			Next:   fmt.Sprintf("It is not evacuated (%s), and nova-evac does not start it on %s.", i.Reason, host),
			Action: nova.FindGuestAdvice(guest.Host, i.ID)}
	}
	switch i.Reason {
	case Collided:
		return collisionMessage(i, inst, host)
	case SecondGuest:
		return s.otherGuests(inst).Message(record.ReasonInstancesFailed, name, "evacuates it")
	case KeepsFailing, VolumeInError:
		return withReset(failed("%s", notEvacuated(i, inst, s)), s.Obstacles[i.ID])
	case ArrivedAfterFencing:
		return record.NoActionNeeded(record.ReasonInstancesSkipped,
			fmt.Sprintf("%s arrived on %s after that host was fenced.", name, host),
			"The host is on again, and is running it.",
		)
	case SkippedInError:
		return record.NoActionNeeded(record.ReasonInstancesSkipped,
			fmt.Sprintf("%s was in error when %s failed.", name, host), "It stays there (leave_error).")
	case NotEvacuable:
		if i.Unconfirmable != NoResizeBlocker {
			return resizeKept(i, host)
		}
		return record.NoActionNeeded(record.ReasonInstancesSkipped,
			fmt.Sprintf("%s stays on %s: Nova does not evacuate an instance that is %s.",
				name, host, inst.Server.VMState),
			"When the host has returned, status shows the command that starts it there.",
		)
	case NeverRan:
		return neverRanMessage(name)
	case BeingDeleted:
		return record.NoActionNeeded(record.ReasonInstancesSkipped,
			fmt.Sprintf("%s is being deleted by its user.", name),
			"An evacuation would restore it, so it stays.",
		)
	case LocalDisk:
		return localDiskMessage(i, inst, s, skipped(""))
	case OffWithDisk:
		return s.orGiveUpDisks(record.NoActionNeeded(record.ReasonInstancesSkipped,
			fmt.Sprintf("%s was off when %s failed, and an evacuation might replace its local disk.", name, host),
			"It stays there."), "wait for the host")
	case DiskUnseen, DiskAtRisk:
		return unseenDiskMessage(i, inst, s)
	case DiskInDoubt:
		return record.NoActionNeeded(record.ReasonInProgress,
			fmt.Sprintf("%s needs a host that has its disk.", name), "nova-evac is asking the hosts.")
	case FailsEverywhere:
		return failed("%s cannot be rebuilt on other hosts (%s).", name,
			record.Foreign(cmp.Or(inst.Server.FaultCause(), inst.Last.Events.Failure, "Nova gives no reason")))
	case NoCapacity:
		if i.NeedsPeer {
			return failed("%s", noPeer(name, inst, s))
		}
		return failed("No other host accepts %s (%s).",
			name, cmp.Or(record.Foreign(inst.Server.Fault), "No valid host was found"))
	case AlwaysRefused:
		return failed("Nova refuses to evacuate %s (%s).", name, record.Foreign(s.Attempts[i.ID].Err))
	case UnsupportedHypervisor:
		return skipped("%s stays: Nova cannot evacuate from a hypervisor of type %s.", name, s.UnsupportedHypervisor)
	case HostAdmitted:
		return skipped("%s stays: %s returns to service with it.", name, host)
	case SkippedByRule:
		return skipped("%s stays: instance_rules excludes it (%s).", name, i.Decision.Rule)
	case Amphora:
		return skipped("%s stays: it is an amphora, which Octavia replaces itself.", name)
	case CannotStop:
		return skipped("%s stays: instance_rules requires it to arrive stopped (%s), which needs Nova 2023.1 or later.",
			name, i.Decision.Rule)
	case AnswerLost:
		return record.NoActionNeeded(record.ReasonUnconfirmed,
			fmt.Sprintf("Nova's response to the request for %s was lost.", name),
			fmt.Sprintf("Unless Nova shows that it is starting, nova-evac repeats the request %s.",
				windowEnd(s.Attempts[i.ID].Lost, s.Now)),
		)
	case MayBeInFlight:
		return takeoverMessage(name, s)
	case StaleRequest:
		return record.NoActionNeeded(record.ReasonUnconfirmed,
			fmt.Sprintf("%s is booting, and may still have an old request to rebuild %s.", inst.StaleRequestOn, name),
			fmt.Sprintf("To avoid split brain, the instance waits until that host is in service, for at most %.0f minutes.",
				timing.MaxBoot.Minutes()),
		)
	}
	return failureMessage(i, inst, s)
}

// usualReturn is how long after its evacuation a host is usually back: the purge of its queue, and its boot.
const usualReturn = timing.BrokerDisconnect + timing.NormalBoot

// restartOutlook says how, and about when, an instance runs again that waits for its host. It has to stay true while
// that host boots, because the record keeps the last status of the evacuation.
func (s Situation) restartOutlook() string {
	if !s.CanReturn || s.Source.On() {
		return fmt.Sprintf("It is started on %s when that host returns.", s.History.Host)
	}
	return fmt.Sprintf("nova-evac powers %s on and starts it there, usually within %.0f minutes of the evacuation.",
		s.History.Host, usualReturn.Minutes())
}

// mayHaveMigrated is the problem of an instance whose guest a live migration may have left on dest.
func mayHaveMigrated(name, dest string) string {
	return fmt.Sprintf("A live migration may have moved the guest of %s to %s without Nova's knowledge.", name, dest)
}

// windowEnd returns a phrase for when an in-flight window closes.
func windowEnd(window history.InFlightWindow, now time.Time) string {
	if !window.Until.After(now) {
		return "once the old one has expired"
	}
	return "at " + formatClock(window.Until)
}

// takeoverMessage says why a new owner does not evacuate some instances yet.
func takeoverMessage(instances string, s Situation) record.Message {
	when := "afterwards"
	if s.InFlight.Until.After(s.Now) {
		when = "at " + formatClock(s.InFlight.Until)
	}
	return record.NoActionNeeded(record.ReasonUnconfirmed,
		"nova-evac waits for the previous owner's last requests to expire, so that no instance is started twice.",
		fmt.Sprintf("It continues with %s %s.", instances, when),
	)
}

// evacuateExplanation explains why an instance would be evacuated.
func evacuateExplanation(i Verdict, inst history.Instance, s Situation) string {
	switch state := inst.Server.VMState; {
	case i.Reason != NoReason:
		return instanceMessage(i, inst, s).Description()
	case isResized(inst.Server):
		return "resized, which is listed in reset_states: the resize is confirmed for good, then it is evacuated"
	case i.Decision.Stopped:
		return fmt.Sprintf("%s, and matches %q in instance_rules: evacuated, and stopped", state, i.Decision.Rule)
	case state == "stopped" && inst.Server.Starting():
		return "stopped, and its user has requested a start: will be evacuated and started"
	case i.Reset != "":
		return fmt.Sprintf("%s, which is listed in reset_states: reset to error, and booted", state)
	case state == "error":
		return "in error: will be evacuated and started"
	case state == "stopped":
		return "stopped: evacuated, and stays stopped"
	case i.SharedDisk:
		return state + ": evacuated to a host that shares its disk, and runs"
	default:
		return state + ": will be evacuated and started"
	}
}

// skipExplanation explains why an instance would not be submitted.
func skipExplanation(i Verdict, inst history.Instance, s Situation) string {
	if i.State == record.InstanceRebuilding {
		return "Nova is already rebuilding it: nova-evac waits for the result"
	}
	return instanceMessage(i, inst, s).Description()
}

// failureMessage explains why the last attempt to evacuate an instance failed.
func failureMessage(i Verdict, inst history.Instance, s Situation) record.Message {
	if i.isOnlyHealing() {
		return healingMessage(i, s)
	}
	name := displayName(i)
	m := record.NoActionNeeded(record.ReasonInstancesFailed,
		fmt.Sprintf("The evacuation of %s failed.", name), "nova-evac retries automatically.")
	if s.failingFor(inst) >= alertAfter && i.HealsOn == "" || permanentFailure(i, inst, s) != NoReason && i.Reason != NoPeer {
		m = m.Requiring("To find the cause: nova-evac check")
	}
	switch i.Reason {
	case Obstructed:
		m.Problem = notEvacuated(i, inst, s)
		m = explainObstacle(m, s.Obstacles[i.ID])
	case RequestFailed:
		m.Problem = fmt.Sprintf("Nova did not accept the request to evacuate %s (%s).",
			name, record.Foreign(s.Attempts[i.ID].Err))
	case RebuildFailed:
		m = explainRebuildFailure(m, i, inst, s)
	case NoPeer:
		m.Problem = noPeer(name, inst, s)
		if m.NeedsOperator() || !s.CanReturn || !intact(inst, s) {
			m = m.Requiring(providePeer(inst, s))
		}
	case QueryFailed:
		return queryFailedMessage(fmt.Sprintf("Nova does not report the state of the evacuation of %s", name),
			s.QueryErrors[i.ID])
	case NotListed:
		return record.Message{
			Reason: record.ReasonInstancesFailed,
			Problem: fmt.Sprintf("Nova has instance %s on %s, but does not show it (%s).",
				name, s.History.Host, cmp.Or(record.Foreign(inst.Server.Fault), "its cell is unreachable")),
			Next:   "The host stays off until Nova does.",
			Action: "Check nova-api and the cell's database: openstack server show " + i.ID,
		}
	case RuleInputMissing:
		if i.Decision.Missing == rules.RootDisk {
			return queryFailedMessage(fmt.Sprintf("Nova does not report whether the root disk of %s is a volume", name),
				s.QueryErrors[rootDiskKey(i.ID)])
		}
		if i.Decision.Missing == rules.Image {
			return queryFailedMessage(
				fmt.Sprintf("Glance does not return the image of %s, which a rule depends on", name),
				s.QueryErrors[imageKey(inst.Server.Image)],
			)
		}
		return queryFailedMessage(
			fmt.Sprintf("Nova does not return the aggregates that decide whether and where %s is evacuated", name),
			s.QueryErrors[""],
		)
	case Abandoned:
		m.Problem = fmt.Sprintf("Nova aborted the evacuation of %s (%s).", name, record.Foreign(inst.Last.Events.Err))
	case MessageLost:
		m.Problem = fmt.Sprintf("%s lost the request to start %s.", inst.Last.Target, name)
	case DiedWithController:
		m.Problem = fmt.Sprintf("The request to evacuate %s was lost with a controller.", name)
	case NoResult:
		m.Problem = fmt.Sprintf("Nova shows no result for the rebuild of %s on %s.", name, inst.Guest.Host)
		if inst.Guest.LiveMigrating {
			m.Problem, m.Next = mayHaveMigrated(name, inst.Guest.Host), "nova-evac evacuates it only to that host."
		}
	}
	if i.GuestAt != "" {
		m.Next = fmt.Sprintf(
			"It may be running on %s, which is unavailable: nova-evac waits until that host is available or fenced.",
			i.GuestAt,
		)
		m = m.Requiring(fmt.Sprintf("Start nova-compute on %s, or power it off: nova-evac host --fence %[1]s", i.GuestAt))
		if service, _ := s.History.ServiceOf(i.GuestAt); service.Up && !service.OutOfService() { // it is only disabled
			m.Next = fmt.Sprintf("It may be running on %s, which is disabled: nova-evac evacuates it to no other host.",
				i.GuestAt)
			m.Action = "To let it be evacuated there: " + returnCommand(service)
		}
	}
	if m.NeedsOperator() && intact(inst, s) {
		purpose := "start it on %s instead"
		if inst.RebuildStarted() {
			purpose = "leave it on %s instead, where its ports and volumes may need repair"
		}
		m.Action = record.Steps(m.Action, fmt.Sprintf("To "+purpose+": nova-evac admit %[1]s", s.History.Host))
	}
	return m
}

func explainRebuildFailure(m record.Message, i Verdict, inst history.Instance, s Situation) record.Message {
	name := displayName(i)
	at := ""
	if inst.Last.Dest != "" {
		at = " on " + inst.Last.Dest
	}
	m.Problem = fmt.Sprintf("%s could not be started%s (%s).",
		name, at, cmp.Or(record.Foreign(inst.Server.FaultCause()), "the evacuation ended as "+string(inst.Last.Status)))
	if inst.Server.Exception.Kind == nova.NoValidHost && m.NeedsOperator() && s.Obstacles[i.ID].Err == nil {
		m.Action = "Add capacity: enable or add a host, or shelve instances. " +
			"To see which resource is short: nova-evac check"
		if inst.Guest.Host != "" {
			m.Action = fmt.Sprintf(
				"Free capacity on %s: it may have a guest of %s, so no other host can start that instance.",
				inst.Guest.Host, name)
		}
	}
	switch {
	case isLockedBySource(inst, s):
		m = explainLock(m, s.History.Host)
	case !inst.Guest.Exists && s.guest(inst).MayRun() && inst.MayHaveStartedGuest():
		m.Next = fmt.Sprintf("Its guest may run on %s, so nova-evac retries only there.", s.guest(inst).Host)
	case inst.HasMetOldDomain:
		m = explainOldDomain(m, name, inst)
	case !inst.Guest.Exists || inst.Last.Dest == "":
	case inst.Last.Dest == inst.MigratedTo: // that guest is no leftover: it may be serving its users
		m.Problem = mayHaveMigrated(name, inst.MigratedTo) // Nova cannot tell it from an incomplete copy
		m.Next = "nova-evac starts no second guest, and rebuilds the instance there once that one is gone."
		m = m.Requiring(record.Steps(nova.CautionBeforeRemoval(inst.Server), fmt.Sprintf(
			"When it may be restarted, on %s: virsh shutdown %s; virsh undefine --nvram %[2]s",
			inst.MigratedTo, i.ID)))
	case i.Kept == KeepForDisk:
		m.Problem = probablyRuns(name, inst.Last.Dest)
		m.Next = fmt.Sprintf("The monitor of %s does not find its disk, so removing that guest may lose its data.",
			inst.Last.Dest)
		m = m.Requiring(fmt.Sprintf("Remove no guest yet. Check the instance storage of %s: nova-evac check", inst.Last.Dest))
	default:
		m.Problem = probablyRuns(name, inst.Last.Dest)
		m.Next = strings.TrimSpace(removalCost + " " + whyNotRemoved(i, s))
		m = m.Requiring(removeLeftoverGuests(i, inst, s))
	}
	return m
}

// returnCommand returns the command that returns a host to service, or "" if it is in service or no command would help.
func returnCommand(service nova.Service) string {
	switch why := service.WhyDisabled(); {
	case service.OutOfService():
		return "nova-evac admit " + service.Host
	case service.Up && (why == nova.ForMaintenance || why == nova.ForDrain):
		return "nova-evac maintenance --end " + service.Host
	case service.Up && service.DisabledByOperator(): // admit does not undo an operator's decision
		return "openstack compute service set --enable " + service.Host + " nova-compute"
	}
	return ""
}

// queryFailedMessage reports that a failed query blocks an instance.
func queryFailedMessage(problem string, err error) record.Message {
	if err != nil {
		problem += " (" + record.Foreign(errorText(err)) + ")"
	}
	return TransientIf(err, record.Message{
		Reason:  record.ReasonNovaUnavailable,
		Problem: problem + ".",
		Next:    "nova-evac retries automatically.",
		Action:  "To find the cause: nova-evac check",
	})
}

// returnedMessage explains why a host that came back up after its fencing is not evacuated.
func returnedMessage(plan Plan, s Situation) record.Message {
	service := plan.Service
	if !service.Up {
		return record.Message{
			Reason: record.ReasonNotForcedDown,
			Problem: fmt.Sprintf("Nova received a heartbeat from %s at %s, after it was fenced.",
				service.Host, formatClock(service.Updated)),
			Next:   "Its instances may be running there, so nova-evac does not evacuate them.",
			Action: record.Steps("If the host is off: "+forceDown(service.Host), fenceAdvice+service.Host),
		}
	}
	var names []string
	for _, i := range s.History.Instances {
		if i.NeedsInspection {
			names = append(names, record.QuoteName(i.Server.Name))
		}
	}
	if len(names) > 0 {
		return record.Message{
			Reason:  record.ReasonAwaitingAdmit,
			Problem: fmt.Sprintf("%s is up again, and was never forced down in Nova.", service.Host),
			Next: fmt.Sprintf("Nova has %s there, and these may be off: %s.",
				screen.Plural(len(s.History.Instances), "instance", "instances"), s.few(names)),
			// An instance that was being live-migrated may be running on its destination. admit checks that.
			Action: "To start those that cannot be running elsewhere: nova-evac admit " + service.Host,
		}
	}
	return record.NoActionNeeded(record.ReasonBooting, fmt.Sprintf("%s is up again.", service.Host),
		"nova-evac waits briefly to see whether it stays up.")
}

// deleted reports that a user deleted an instance during its rebuild.
func deleted(i Verdict) record.Message {
	return record.NoActionNeeded(record.ReasonInProgress,
		fmt.Sprintf("%s was deleted while it was being started.", displayName(i)),
		fmt.Sprintf("Its guest may remain on %s until Nova removes it.", cmp.Or(i.Dest, "its new host")),
	)
}

// finalizingMessage reports that Nova has not marked some evacuations done yet.
func finalizingMessage(count int) record.Message {
	return record.NoActionNeeded(record.ReasonInProgress,
		fmt.Sprintf("%s arrived; Nova is still updating its records.",
			screen.Plural(count, "instance has", "instances have")),
		"",
	)
}

// stoppingMessage reports that instances that were stopped when the host died are being stopped again.
func stoppingMessage(count int) record.Message {
	return record.NoActionNeeded(record.ReasonInProgress,
		fmt.Sprintf("%s being stopped again, as before the host failed.",
			screen.Plural(count, "instance is", "instances are")),
		"",
	)
}

// orphans merges the messages that deleted has returned into one.
func orphans(all []record.Message) record.Message {
	m := all[0]
	if len(all) > 1 {
		m.Problem = fmt.Sprintf("%d instances were deleted while they were being started. One of them: %s",
			len(all), m.Problem)
		m.Next += " The owner's log has a line for each."
	}
	return m
}

// errorText returns an error's message without the operation, which the reader knows already.
func errorText(err error) string {
	if e, ok := errors.AsType[*nova.Error](err); ok {
		return e.Message
	}
	return err.Error()
}

// formatClock formats the time of day in UTC.
func formatClock(t time.Time) string { return t.UTC().Format("15:04:05Z") }
