package lifecycle

import (
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// blocker explains to an operator why a step for a host cannot be taken. The zero value means that nothing blocks it.
// Blockers are comparable, and no decision depends on their wording.
type blocker = record.Message

// Resumable adds to the blocker of a held host the command that starts its evacuation regardless.
func Resumable(b record.Message, host string) record.Message {
	return b.WithCommand("start now", "nova-evac resume "+host)
}

// diedDisarmed reports that the host died within an operator's maintenance window.
func diedDisarmed(d record.Disarmed) blocker {
	if d.IsTrial() {
		return blocker{Reason: record.ReasonMaintenance, Problem: "The host failed during the trial.",
			Next: "nova-evac would evacuate it now, and waits for 'nova-evac arm'."}
	}
	died := fmt.Sprintf("The host was fenced, and is in maintenance (%s).", record.Foreign(d.Reason))
	if !d.Parks {
		died = fmt.Sprintf("The host failed while it was disarmed (%s).", record.Foreign(d.Reason))
	}
	if !d.Until.IsZero() {
		return record.AsConfigured(record.ReasonMaintenance,
			died,
			fmt.Sprintf("Evacuation starts at %s.", record.FormatTime(d.Until)),
		)
	}
	return blocker{Reason: record.ReasonMaintenance,
		Problem: died, Next: "Evacuation starts when an operator ends the maintenance."}
}

// manualPowerOn points to admit, because nothing has checked the host's RPC queue yet.
func manualPowerOn(recorded, node string) blocker {
	return blocker{
		Reason:  record.ReasonPowerOn,
		Problem: node + " is evacuated, and off.",
		Next:    "nova-evac does not power hosts on (power_on=never).",
		Action:  "When it is ready, have it checked for queued RPC messages and powered on: nova-evac admit " + recorded,
	}
}

// wasShutDown reports that a host stays off, because it had shut down cleanly, or has not come back from a cold start.
// mayBeShared is as in evacuate.Stranded.
func wasShutDown(r record.Record, mayBeShared bool) blocker {
	b := record.AsConfigured(record.ReasonPowerOn, r.NodeName()+" was shut down cleanly, and is evacuated.",
		"nova-evac does not power it on, because an operator may be working on it.")
	if r.Late {
		b.Problem = r.NodeName() + " has not come back from a cold start, and is evacuated."
	}
	if r.Missed() == 0 {
		return b.WithCommand("power it on", "nova-evac admit "+r.Host)
	}
	admit := "To power it on, and start the remaining instances there: nova-evac admit " + r.Host
	if mayBeShared {
		return b.Requiring(admit)
	}
	return b.Requiring(record.Steps(admit,
		"If it is lost for good, give up the data on its local disks: nova-evac resume --give-up-disks "+r.Host))
}

// notPoweredOn reports that a veto keeps a host off.
func notPoweredOn(r record.Record, veto permit.Vetoes) blocker {
	b := vetoed(r, veto)
	b.Problem, b.Next = r.NodeName()+" was fenced, and is off.", "It is not powered on, because "+veto.String()+"."
	return b.WithCommand("power it on", "nova-evac admit "+r.Host)
}

// offUntilNovaAnswers reports that the power-on of a late host waits for Nova, which may in turn wait for a full member.
func offUntilNovaAnswers(node string, isMember bool) blocker {
	b := record.NoActionNeeded(record.ReasonNovaUnavailable, record.FencedAtColdStart(node).Problem,
		"It stays off until Nova answers.")
	if isMember {
		return b.Unless(timing.NormalBoot, "check Nova. If its database needs "+node+", power that on manually.")
	}
	return b.Unless(timing.MaxBoot, "check nova-api and its database.")
}

// keptOffWithoutNova reports that a veto keeps a late host off. Its instances cannot be counted, so it pages unless an
// operator has chosen that they wait.
func keptOffWithoutNova(r record.Record, veto permit.Vetoes, canBeAdmitted bool) blocker {
	b := vetoed(r, veto)
	b.Problem = r.NodeName() + " was fenced at a cold start, and Nova does not answer."
	b.Next = "The host is not powered on, because " + veto.String() + "."
	if veto == permit.ShutDown {
		b.Next = "The host is not powered on, because it has been fenced again since."
	}
	if !veto.Has(permit.ChosenWait) {
		b.Urgency = record.ActionRequired
	}
	if canBeAdmitted {
		return b.WithCommand("power it on", "nova-evac admit "+r.Host)
	}
	return b.WithCommand("power it on once Nova answers", "nova-evac admit "+r.Host)
}

// leftAlone reports that a veto prevents both a power-on and a fencing of a host that does not respond.
func leftAlone(r record.Record, veto permit.Vetoes) blocker {
	b := vetoed(r, veto)
	b.Problem = r.NodeName() + " was powered on, and does not respond."
	b.Next = "nova-evac switches it neither on nor off, because " + veto.String() + "."
	return b.WithCommand("power it on", "nova-evac admit "+r.Host)
}

// ifSwitchedOff is the advice for a host that has had its one power-on, and does not respond.
func ifSwitchedOff(host string) string { return "If it is off: nova-evac admit " + host }

// vetoed returns the reason and the urgency of a wait for a veto's end. It pages if instances are down, unless an
// operator has chosen that.
func vetoed(r record.Record, veto permit.Vetoes) blocker {
	b := blocker{Reason: record.ReasonPowerOn, Urgency: record.Deferred}
	if veto.Has(permit.Maintenance) {
		b.Reason = record.ReasonMaintenance
	}
	if r.Missed()+r.Failed > 0 && !veto.Has(permit.ChosenWait) {
		b.Urgency = record.ActionRequired
	}
	return b
}

// purgePending reports that the host's nova-compute may not start before the broker has confirmed the purge.
func purgePending(host string) blocker {
	return record.NoActionNeeded(record.ReasonPurgePending,
		"RabbitMQ has yet to confirm that no stale request is queued for "+host+".",
		"That takes a few minutes after a failure, and nova-compute must not start before.",
	).Unless(timing.MaxBoot, "check RabbitMQ with 'nova-evac check'.")
}

// retriedRebuildIsQueued asks for the purge of a host that an operator wants back before a retried rebuild has ended.
func retriedRebuildIsQueued(recorded, host string) blocker {
	m := record.PurgeMessage(recorded, host,
		"An instance is rebuilt elsewhere, and a request for it may be queued here.")
	m.Next = "A start of nova-compute could create a second guest."
	return m
}

// notListed reports that the record matches no host in Nova, or several.
func notListed(host string) blocker {
	return blocker{
		Reason:  record.ReasonHostUnknown,
		Problem: fmt.Sprintf("Nova no longer lists %s.", host),
		Next:    "The host returns to service when it does.",
		Action:  "If the host was removed permanently: nova-evac forget " + host,
	}
}

func cellDown(host string) blocker {
	return blocker{
		Reason:  record.ReasonNovaUnavailable,
		Problem: fmt.Sprintf("The cell database of %s does not respond to Nova.", host),
		Next:    "The host returns to service when it does.",
		Action:  "Check the cell's database.",
	}
}

// notMember reports that the host's node is not a live member of the cluster.
func notMember(node string, isRemote bool) blocker {
	action := "check its power, and on the host: systemctl status corosync pacemaker"
	if isRemote {
		action = "check its power and its pacemaker_remote."
	}
	return record.NoActionNeeded(record.ReasonBooting,
		fmt.Sprintf("%s has not returned: it is not online in the cluster.", node),
		"It returns to service automatically when it is.",
	).Unless(timing.MaxBoot, action)
}

// awaitsCompute is notMember and NotStarted for a host that was not evacuated.
func awaitsCompute(r record.Record, host string) blocker {
	b := record.NoActionNeeded(record.ReasonBooting, "nova-compute is not running on "+host+" yet.",
		"Its guests are started when it is.")
	if r.IsColdStart() {
		return b.Unless(timing.NormalBoot, absentAfterColdStart(r))
	}
	return b.Unless(timing.MaxBoot, "check the host's console.")
}

// absentAfterColdStart is the advice for a host that takes longer than a normal boot.
func absentAfterColdStart(r record.Record) string {
	return "check its console, and wait while it boots. If it will not, cut its power and evacuate it: " +
		"nova-evac host --fence " + r.Host
}

// NotStarted reports that the host's nova-compute does not run.
func NotStarted(host string) record.Message {
	return record.NoActionNeeded(record.ReasonBooting,
		fmt.Sprintf("%s has not returned: its nova-compute is not running.", host),
		"The host returns to service automatically when it is.",
	).Unless(timing.MaxBoot, "start nova-compute on the host.")
}

// MountIsMissing reports that the host's gate waits for the mount at path. At a boot, that may be just late.
func MountIsMissing(host, path string) record.Message {
	return record.NoActionNeeded(record.ReasonBooting,
		fmt.Sprintf("The gate of %s holds nova-compute, because %s is not mounted, or is read-only or hidden.",
			host, record.Foreign(path)),
		"nova-compute starts when it is.",
	).Requiring("Mount it for writing on the host. If the storage has changed for good, run '" +
		cluster.ForgetMountsCommand + "' there.").Transient()
}

// evacuationsOpen reports that the evacuations of these instances are not completed in Nova.
func evacuationsOpen(host string, power record.PowerSeen, instances []string) blocker {
	m := blocker{
		Reason: record.ReasonEvacuationsOpen,
		Problem: fmt.Sprintf(
			"%d evacuations from %s ended after its nova-compute had started; Nova closes them at its next start.",
			len(instances),
			host,
		),
		Next:   "The host returns to service after that.",
		Action: "Restart nova-compute on the host.",
	}
	if power == record.ComputeRunning { // nova-compute may have started guests there before they were evacuated
		list := "openstack server migration list --type evacuation --host " + host
		m.Problem = fmt.Sprintf("DANGER: split brain: instances may be running both on %s and elsewhere: %s.",
			host, hostname.AbridgedInstances(instances, hostname.MaxNamed, list))
		m.Next = "nova-compute destroys the stale guests on this host when it starts."
	}
	return m
}

// evacuationsRepeated is evacuationsOpen for records that nova-compute passed over, because it completed a newer one of
// the same instance (nova/compute/manager.py, _destroy_evacuated_instances).
func evacuationsRepeated(host string, instances []string) blocker {
	m := evacuationsOpen(host, record.PowerOn, instances)
	m.Problem = fmt.Sprintf("Nova has not closed all evacuations from %s (%d open), because instances were "+
		"evacuated more than once. Each start of nova-compute closes one evacuation per instance, "+
		"so it needs another start.", host, len(instances))
	return m
}

// restarting reports that the host restarts its nova-compute by itself.
func restarting(host string) blocker {
	return record.NoActionNeeded(record.ReasonEvacuationsOpen,
		host+" restarts its nova-compute, so that Nova closes its evacuations.",
		"The host returns to service after that.",
	).Unless(RestartTimeout, "restart nova-compute on the host.")
}

// notRestarted reports that a veto prevents that restart.
func notRestarted(r record.Record, veto permit.Vetoes) blocker {
	b := vetoed(r, veto)
	b.Reason = record.ReasonEvacuationsOpen
	b.Problem = "Nova closes the evacuations from " + r.Host + " at the next start of its nova-compute."
	b.Next = "nova-evac does not restart that, because " + veto.String() + "."
	return b.WithCommand("restart it, and return the host to service", "nova-evac admit "+r.Host)
}

func manualAdmit(host string) blocker {
	return blocker{
		Reason:  record.ReasonAwaitingAdmit,
		Problem: host + " is ready.",
		Next:    "It returns to service when an operator admits it (manual_return).",
	}.WithCommand(
		"return it to service",
		"nova-evac admit "+host,
	)
}

// flaps reports that the host was fenced so often that an operator has to investigate.
func flaps(host string, times int, within time.Duration) blocker {
	return blocker{
		Reason:  record.ReasonAwaitingAdmit,
		Problem: fmt.Sprintf("%s was fenced %d times within %s (flapping).", host, times, record.FormatDuration(within)),
		Next:    "It is running, but receives no new instances.",
		Action:  "Find out why it fails. Then return it to service: nova-evac admit " + host,
	}
}

// awaitsHealth reports that a health attribute of the host is not good. Its agent has the time of a boot to set it.
func awaitsHealth(host, attribute string) blocker {
	return record.NoActionNeeded(record.ReasonUnhealthy,
		fmt.Sprintf("%s is up, but has not passed its health check %s.", host, attribute),
		"It returns to service when it does.",
	).Unless(powerOnTimeout, "repair the host. To return it to service anyway: nova-evac admit "+host)
}

// healthyDelayPending reports that the host has not yet been healthy for healthy_delay.
func healthyDelayPending(host string, delay time.Duration) blocker {
	return record.AsConfigured(record.ReasonDelay,
		host+" is ready.",
		fmt.Sprintf("It returns to service when it has been healthy for %s (healthy_delay).", record.FormatDuration(delay)),
	)
}

// SameHost reports that the host has another record, which takes precedence.
func SameHost(recorded, other string) record.Message {
	return record.NoActionNeeded(record.ReasonDuplicateRecord, fmt.Sprintf("%s and %s are the same host.", recorded, other),
		fmt.Sprintf("This record waits until %s is finished.", other))
}

// InstancesWait reports the instances that remain on an evacuated host, if nothing more is known about them. It returns
// the zero blocker if there are none.
func InstancesWait(r record.Record) record.Message {
	if !r.InstancesWait() {
		return blocker{}
	}
	return record.NoActionNeeded(record.ReasonInstancesSkipped,
		fmt.Sprintf("Instances that are down until %s returns: %d.", r.Host, r.Missed()), "",
	).WithCommand("see them", record.InstancesCommand(r.Host))
}

// awaitsBoot announces the fencing.
func awaitsBoot(r record.Record, timeout time.Duration) blocker {
	b := record.NoActionNeeded(record.ReasonBooting,
		fmt.Sprintf("%s was powered on, and does not respond yet.", r.NodeName()),
		fmt.Sprintf("After %s it is fenced again, and its instances are retried; 'nova-evac hold %s' prevents that.",
			record.FormatDuration(timeout), r.Host))
	if r.IsColdStart() {
		b.Next = fmt.Sprintf("If it stays silent for %s, it is fenced and evacuated; 'nova-evac hold %s' prevents "+
			"that. Until then, nova-evac waits for its boot.", record.FormatDuration(timeout), r.Host)
		return b.Unless(timing.NormalBoot, absentAfterColdStart(r))
	}
	return b
}

func fencingForNoBoot(node string) blocker {
	return record.NoActionNeeded(record.ReasonBooting, node+" has not booted.",
		"It is being fenced again, and its instances are then retried.")
}
