package status

import (
	"cmp"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// Host is the status of one host, as `status --output json` prints it.
type Host struct {
	Host string `json:"host"`
	// Node is the host's name in the cluster, if it differs from Host.
	Node string `json:"node,omitempty"`
	// Phase is that of the record, or one of the phases below.
	Phase record.Phase `json:"phase"`
	// Cause says why a host has the phase Unfenced, Unprotected or Guests. It is also Rebooted while the guests of such a
	// host are started.
	Cause Cause `json:"cause,omitempty"`
	// Condition is finer than Cause, for a host without a record of its outage. The supervisors' logs have the same name.
	Condition string `json:"condition,omitempty"`
	Gen       int    `json:"gen"`
	Owner     string `json:"owner"`
	// Power is "off", "on", or "running" if nova-compute was seen running.
	Power string `json:"power"`
	record.Counts
	Since   time.Time `json:"since"`
	Updated time.Time `json:"updated"`
	// WaitingFor is the text of the host's record.Status. Reason, Urgency and TimeoutSeconds are its typed fields.
	WaitingFor     string         `json:"waiting_for"`
	Reason         record.Reason  `json:"reason,omitempty"`
	Urgency        record.Urgency `json:"urgency"`
	TimeoutSeconds int            `json:"timeout_seconds,omitempty"`
	// InMaintenance is true if the host is in 'nova-evac maintenance', and not merely disarmed.
	InMaintenance bool `json:"in_maintenance,omitempty"`
	// Maintenance describes that maintenance.
	Maintenance Maintenance `json:"maintenance,omitzero"`
	// Outage is when the guests of a host went off that has the cause Rebooted.
	Outage record.Outage `json:"outage,omitzero"`
	// GuestsDown is how many further instances are down, because their guests have crashed, hang or are paused.
	GuestsDown int `json:"guests_down,omitempty"`
	// GuestsRunning is how many of the instances that have not moved are not down, because a leftover guest runs.
	GuestsRunning int `json:"guests_running,omitempty"`
	// Guests are those that the instance monitors have found to need an operator. They are listed only on request.
	Guests []Guest `json:"guests,omitempty"`
	// Unstable is the warning that the host keeps failing, if it is listed for another cause.
	Unstable string `json:"unstable,omitempty"`
	// BMCEntries are what its BMC has logged around the failure of its record.
	BMCEntries []BMCEntry `json:"bmc_entries,omitempty"`
	// SharesDisksWith are the other hosts that use its storage now. Only the command fills it in.
	SharesDisksWith []string `json:"shares_disks_with,omitempty"`
	// Instances are those that remain on the host. They are listed only on request.
	Instances []Instance `json:"instances,omitempty"`
	// InstancesError is why they could not be listed.
	InstancesError string `json:"instances_error,omitempty"`
	// GuestRemoval says whether the leftover guests among them may be removed now.
	GuestRemoval record.Removal `json:"guest_removal,omitempty"`
	// Arrivals are the instances that have moved to other hosts.
	Arrivals Arrivals `json:"arrivals,omitzero"`
}

// Phases that exist only in status output, never in a record.
const (
	// Held: the host has a record, and its evacuation is held.
	Held record.Phase = "held"
	// Malformed: the host's record cannot be parsed.
	Malformed record.Phase = "malformed"
	// Unfenced: the host's instances may be down, and it has no record.
	Unfenced record.Phase = "unfenced"
	// Unprotected: no instance is known to be down, but the host is not proven to be protected. It has no record.
	Unprotected record.Phase = "unprotected"
	// Asked: the host is unreachable, and a fence agent is waiting for it before its power is cut. It has no record.
	Asked record.Phase = "asked"
	// Disarmed: an operator does not want the host to be evacuated. The host has no record.
	Disarmed record.Phase = "disarmed"
	// Draining: 'nova-evac maintenance --migrate' has disabled the host, which is still protected. It has no record.
	Draining record.Phase = "draining"
	// Verifying: the host has no record any more, and instances that were evacuated from it are not known to work,
	// or may have lost their disks.
	Verifying record.Phase = "verifying"
	// Guests: the host has not failed, and the instance monitors show guests that need an operator. It has no record.
	Guests record.Phase = "guests"
)

// Cause is why a host has no record, or would get none.
type Cause string

// The causes. Their values are stable.
const (
	// FencingFailed: no fence device could cut the host's power.
	FencingFailed Cause = "fencing_failed"
	// FencingOff: fencing is disabled in the cluster.
	FencingOff Cause = "fencing_off"
	// NoQuorum: this partition of the cluster has no quorum, and may not fence.
	NoQuorum Cause = "no_quorum"
	// NoSupervisor: supervisors are meant to run in the cluster, and none does.
	NoSupervisor Cause = "no_supervisor"
	// NoHook: the fencing succeeds without a call of the hook.
	NoHook Cause = "no_hook"
	// Unfenceable: each way to cut the node's power has a failing fence device. The node may be a controller.
	Unfenceable Cause = "unfenceable"
	// WrongBMC: a fence device of the host has failed its proof, and may switch another machine.
	WrongBMC Cause = "wrong_bmc"
	// Watchdog: a full member's watchdog timeout has expired, but not all evidence agrees that the host is off.
	Watchdog Cause = "watchdog"
	// Rebooted: the host is up again, and its guests are off.
	Rebooted Cause = "rebooted"
	// ShutDown: the host has left the cluster cleanly and is off, or is not back from a reboot that it has announced.
	// Pacemaker sees no reason to fence it.
	ShutDown Cause = "shut_down"
	// Lost: the host is unreachable and sends no heartbeats, and Pacemaker has not fenced it.
	Lost Cause = "lost"
	// Silent: the host is unreachable, and keeps its power because the network may have failed.
	Silent Cause = "silent"
	// NotMonitored: Nova has the host up, but Pacemaker would not detect its failure. In the phase Unfenced, the host was
	// spared for its heartbeats, and its guests may hang.
	NotMonitored Cause = "not_monitored"
	// Parked: the host has left the cluster cleanly, and Pacemaker is kept from connecting to it.
	Parked Cause = "parked"
	// ComputeDown: the machine is on, and Nova has its nova-compute as down.
	ComputeDown Cause = "compute_down"
	// Unhealthy: a node attribute reports a fault of the host, such as a lost storage network.
	Unhealthy Cause = "unhealthy"
	// NoLibvirt: the host's nova-compute has lost libvirt and has disabled its service, or libvirt does not answer its
	// instance monitor.
	NoLibvirt Cause = "no_libvirt"
	// NoMonitor: the host's instance monitor does not answer, or cannot look for disks.
	NoMonitor Cause = "no_monitor"
	// NoQEMU: the QEMU of a guest that hang_rules selects does not answer libvirt.
	NoQEMU Cause = "no_qemu"
	// Unstable: the host was evacuated three times or more within flapping_time.
	Unstable Cause = "unstable"
	// SecondGuest: the host has a guest of an instance that Nova has elsewhere.
	SecondGuest Cause = "second_guest"
	// IOError: guests are paused for an I/O error.
	IOError Cause = "io_error"
	// GuestPaused: a guest is paused for another reason, and Nova has it as active.
	GuestPaused Cause = "paused"
	// Crashed: a guest has crashed, and is not restarted.
	Crashed Cause = "crashed"
	// GuestHung: a guest that hang_rules selects runs, and does not answer.
	GuestHung Cause = "hung"
	// UnknownHost: the node matches no host in Nova, or several.
	UnknownHost Cause = "unknown_host"
	// NovaUnavailable: Nova does not list its compute services, or the host's cell is down.
	NovaUnavailable Cause = "nova_unavailable"
	// Unknown: the evidence that the host is fine is missing, for any other reason.
	Unknown Cause = "unknown"
)

// Instance is one instance that is still on its host.
type Instance struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	// State is the instance's evacuation state. Cause explains it to a script, and Why to an operator.
	State record.InstanceState `json:"state"`
	Cause record.InstanceCause `json:"cause,omitempty"`
	Why   string               `json:"why,omitempty"`
	// Dest is the host that is rebuilding the instance, and Began is when that began, on Nova's clock.
	Dest  string `json:"dest,omitempty"`
	Began string `json:"began,omitempty"`
	// GuestOn is the host that has a leftover guest of the instance. Removable is true if it is safe to remove that now.
	GuestOn   string `json:"guest_on,omitempty"`
	Removable bool   `json:"removable,omitempty"`
}

// Guest is a guest that has crashed, is paused or runs twice. ID is that of its instance, and On is its host.
type Guest struct {
	ID    string `json:"id"`
	On    string `json:"on"`
	Cause Cause  `json:"cause"`
	Why   string `json:"why,omitempty"`
}

// Crash identifies the crash or the hang of a guest.
type Crash struct {
	// Host is the name in Nova, and Node that in the cluster.
	Host, Node string
	// Instance is the instance's ID, Name its name, and Project the ID of its project.
	Instance, Name, Project string
	// Run tells the instance's crashes apart. It is the same on all controllers.
	Run string
	// Preexisting is true if the guest had crashed before this supervisor first heard from its host.
	Preexisting bool
}

// OfRecord returns the status of a host according to its record. malformed is the record's parse error, if any.
func OfRecord(r record.Record, malformed error) Host {
	if malformed != nil {
		return Host{Host: r.Host, Phase: Malformed, Reason: record.ReasonMalformed, WaitingFor: malformed.Error()}
	}
	phase := r.Phase
	if (r.OnHold() || r.Hold == record.HeldBySource) && r.Unfinished() {
		phase = Held
	}
	power := map[record.PowerSeen]string{record.PowerOff: "off", record.PowerOn: "on", record.ComputeRunning: "running"}
	var cause Cause
	if r.IsReboot() {
		cause = Rebooted
	}
	h := Host{
		Host: r.Host, Node: r.Node, Phase: phase, Cause: cause, Gen: r.Gen, Owner: r.Owner, Power: power[r.Power],
		Counts: r.Counts, Since: r.Since, Updated: r.Updated,
	}.WithStatus(r.Status)
	if h.isFoundOn() && r.Power == record.PowerOff { // only its mark shows that, which the record does not keep
		h.Power = "on"
	}
	// An owner's status may be unwritten, as while Pacemaker does not answer. Its timeout must not count from the last
	// write, which may be minutes old.
	h.Updated = timing.Later(h.Updated, r.Status.TroubleSince())
	// The text of a hold advises resume, and may have been written while the host was off.
	awaitsResume := r.Unfinished() && r.OnHold() && r.Hold != record.HeldByName
	if awaitsResume && r.Power != record.PowerOff {
		h.WaitingFor = record.Steps(append(record.Lines(h.WaitingFor), record.ResumeLimit(r.Host))...)
	}
	return h
}

// WithStatus returns the host with the text and the typed fields of a status.
func (h Host) WithStatus(s record.Status) Host {
	h.WaitingFor, h.Reason, h.Urgency, h.TimeoutSeconds = s.String(), s.Reason, s.Urgency, int(s.Timeout.Seconds())
	if s.IsZero() {
		h.Urgency = record.NoAction
	}
	return h
}

// WithMembership shows a full member that has joined the cluster as on, and does not ask for its power-on. The record's
// power state and its advice each lag while a power-on is being tried. The urgency stays, since the host has yet to
// return to service. Pacemaker shows even a dead remote node as online while it tries to connect.
func (h Host) WithMembership(view cluster.View) Host {
	node := view.Nodes[cmp.Or(h.Node, h.Host)]
	if node.Remote || !node.Live() {
		return h
	}
	if h.Power == "off" {
		h.Power = "on"
	}
	// The text of this reason asks for a power-on, except after a reboot, where it says that guests are down.
	if h.Reason == record.ReasonPowerOn && h.Cause != Rebooted {
		h.WaitingFor = h.Host + " is online in the cluster again. If it does not return to service within five minutes, " +
			"check its nova-compute and its fence device, then run: nova-evac admit " + h.Host
	}
	return h
}

// inProgress reports whether the host is due for evacuation or being evacuated, and not held.
func (h Host) inProgress() bool { return h.Phase == record.Fenced || h.Phase == record.Evacuating }

// down returns how many of the host's instances are down. counted is false if they have not been counted yet.
func (h Host) down() (n int, counted bool) {
	n, counted = h.downWithHost()
	return max(n-h.GuestsRunning, 0) + h.GuestsDown, counted
}

// downWithHost is like down, without GuestsDown and GuestsRunning.
func (h Host) downWithHost() (n int, counted bool) {
	switch {
	case h.Phase == Disarmed:
		return h.Total, true
	case h.Phase == Unprotected, h.Phase == Verifying, h.Phase == Guests, h.Phase == Draining:
		return 0, true
	case h.Phase == record.Returning && h.Failed > 0: // it is in service, and these are not running
		return h.Failed, true
	case h.Phase == record.Evacuated, h.Phase == record.Returning:
		return max(h.Missed(), len(h.Instances)-h.Off), true
	case h.Total == 0 && len(h.Instances) > 0:
		return len(h.Instances), true
	}
	return max(h.Total-h.Done, len(h.Instances)), h.Total > 0
}

// mayRun reports whether the instances may be running: the host has not been powered off, or is powered on again.
func (h Host) mayRun() bool {
	return h.Phase == Asked || h.Cause == Silent || h.Phase == Unfenced && h.Cause != Rebooted && h.Cause != ShutDown ||
		h.Phase == Held && (h.Power == "on" || h.Power == "running") || h.isFoundOn()
}

// isFoundOn reports whether the host's evacuation calls an operator because the host is on.
func (h Host) isFoundOn() bool {
	return h.Phase == record.Evacuating && h.Reason == record.ReasonHostPoweredOn && h.Urgency == record.ActionRequired
}
