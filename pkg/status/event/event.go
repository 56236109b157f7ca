// Package event reports changes of hosts and instances to operators. An Observer compares each state that a supervisor
// reads with the previous one, and emits an Event for each change. The sinks are the journal that `nova-evac report`
// reads, the log, the metrics and, in the form of a Notification, systemd's journal and a webhook. An Announcer adds
// the notifications for what `nova-evac status` shows beyond the records. Both can list the notifications that still
// hold, so the Webhook needs no stored queue. No decision depends on an event, and no supervisor blocks on a sink.
package event

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// Name identifies a kind of event. The values are a public interface, and never change.
type Name string

// The events that operators are notified of. docs/reference/metrics.md is made of these comments.
const (
	// Fenced: a host was fenced and recorded.
	Fenced Name = "fenced"
	// BMCLogged: the failed host's BMC has logged entries around the failure. It is sent again, with all entries, if
	// the next boot adds some.
	BMCLogged Name = "bmc_log"
	// Begun: the evacuation of the host's first instance was requested.
	Begun Name = "begun"
	// Held: the evacuation is paused; the reason gives the cause and what to do.
	Held Name = "held"
	// Resumed: the evacuation is no longer held.
	Resumed Name = "resumed"
	// TakenOver: the supervisor that was evacuating the host has failed, and another one, or its replacement, has taken
	// over.
	TakenOver Name = "taken_over"
	// Failed: an instance could not be evacuated; nova-evac retries.
	Failed Name = "failed"
	// Evacuated: every instance is on another host, or remains for a stated reason.
	Evacuated Name = "evacuated"
	// Returning: the host is powered on again or admitted, and is not in service yet. With the cause `rebooted`, it has
	// rebooted without a fencing, and its guests are to be started. `boot_cause` is then `failure`, `cold_start`, or
	// absent after a clean reboot.
	Returning Name = "returning"
	// Waiting: the host, or its evacuated instances, have been waiting for one reason for a minute, and no operator is
	// needed.
	Waiting Name = "waiting"
	// NeedsOperator: `status` says YOU HAVE TO ACT for the host; the reason gives what to do. It is sent again if the
	// reason code changes. With the cause `no_quorum` or `login_refused` and no phase, the host is a controller.
	NeedsOperator Name = "needs_operator"
	// Resolved: the host no longer needs an operator.
	Resolved Name = "resolved"
	// Unfenced: the host's instances may be down, and it has no record; the reason gives the cause and what to do.
	Unfenced Name = "unfenced"
	// Unprotected: the host is not proven to be protected, or would have been fenced if it were armed; the reason gives
	// the cause and what to do.
	Unprotected Name = "unprotected"
	// Asked: the host is unreachable, and a fence agent waits for it before its power is cut.
	Asked Name = "asked"
	// Spared: the host was unreachable, and was back before its power would have been cut.
	Spared Name = "spared"
	// Maintenance: the host is disarmed, or it is not monitored during a maintenance (cause `not_monitored`).
	Maintenance Name = "maintenance"
	// Cleared: what `unfenced`, `unprotected`, `asked` or `maintenance` has reported is over, and the host is not being
	// evacuated.
	Cleared Name = "cleared"
	// ReturnedToService: the host's record is gone: the host is back in service (cause `returned`), an operator has run
	// `nova-evac forget` (`forgotten`), or the record vanished before the evacuation had ended (`record_lost`). The
	// cause is `unknown` if the supervisor has not seen which.
	ReturnedToService Name = "let_in"
	// NeedsLook: an evacuated or restarted instance is broken (`instance_broken`), or appears unhealthy
	// (`instance_suspect`).
	NeedsLook Name = "needs_look"
	// Working: such an instance works. This is notified only if it needed a look before.
	Working Name = "working"
	// NotVerified: evacuated instances cannot be verified. This is notified once for each cause.
	NotVerified Name = "not_verified"
	// DiskReplaced: an evacuated instance's local disk may have been replaced by a blank one. If nova-evac had believed
	// it to be shared (`disk_unproven`), an operator has to act. A disk that `evacuate` has given up is not notified.
	DiskReplaced Name = "disk_replaced"
	// GuestCrashed: an instance monitor reports that a guest has crashed, whether or not a rule restarts it.
	GuestCrashed Name = "guest_crashed"
	// GuestRestarted: Nova has accepted the start of a crashed guest.
	GuestRestarted Name = "guest_restarted"
	// GuestHung: a guest that `hang_rules` selects does not answer. nova-evac does not restart it.
	GuestHung Name = "guest_hung"
	// GuestRemoved: Nova has lost the result of an instance's rebuild, so its leftover guest is shut down for a retry.
	GuestRemoved Name = "guest_removed"
	// Test: an operator is testing the webhook. The host is empty, and systemd's journal does not get this event.
	Test Name = "test"
)

// The events that only the journal and the metrics have. A Notification has another name for some of them.
const (
	// Detected: the cluster shows when the fenced host had failed. It follows Fenced by a few seconds, if at all.
	Detected Name = "detected"
	// Waited: a fence agent had waited for the silent host before its power was cut. It follows Fenced like Detected.
	Waited Name = "waited"
	// Claimed: a supervisor has claimed the host. If the previous owner died, the notification is TakenOver.
	Claimed Name = "claimed"
	// Released: the owner has released its claim.
	Released Name = "released"
	// RecordDeleted: the host's record was deleted. The notification is ReturnedToService.
	RecordDeleted Name = "gone"
	// Sent: an instance's evacuation was requested. The notification for a host's first request is Begun.
	Sent Name = "sent"
	// Unconfirmed: a request to evacuate the instance may be in flight, and Nova does not show it.
	Unconfirmed Name = "doubtful"
	// Skipped: the instance remains on the host.
	Skipped Name = "skipped"
	// Moved: Nova no longer lists the instance on the host.
	Moved Name = "left"
	// Started: the instance has started on another host, and its verification has begun.
	Started Name = "started"
	// Exempt: the evacuated instance needs no verification, or its finding was dismissed.
	Exempt Name = "exempt"
	// DiskProven: the evacuated instance's new host has shown the old host's storage.
	DiskProven Name = "disk_proven"
	// Lost: events were dropped here, because the journal's disk was too slow.
	Lost Name = "lost"
)

// IsOneOff reports whether the event is emitted once, and belongs to no record.
func (n Name) IsOneOff() bool {
	return n == GuestCrashed || n == GuestRestarted || n == GuestHung || n == Spared
}

// The causes that only notifications have. Their values are stable.
const (
	// Returned, Forgotten and RecordLost say why a record is gone.
	Returned   status.Cause = "returned"
	Forgotten  status.Cause = "forgotten"
	RecordLost status.Cause = "record_lost"
	// LoginRefused is why a supervisor is degraded.
	LoginRefused status.Cause = "login_refused"
)

// Event is one change that a supervisor has observed. Its JSON is a line of the journal. Keys may be added, but never
// renamed: a report reads the journals of earlier versions.
type Event struct {
	// Time is when the supervisor on Machine observed the change, by that machine's clock.
	Time    time.Time `json:"time"`
	Machine string    `json:"machine,omitempty"`
	Name    Name      `json:"event"`
	// Preexisting is true if the change happened before the supervisor first read the records.
	Preexisting bool `json:"late,omitempty"`
	// Duration is how long the evacuation of the host (Evacuated) or of the instance (Moved) took. It is 0 if the
	// supervisor did not observe the start.
	Duration time.Duration `json:"-"`

	// Host is the name in the record. Node is the cluster's name, if it differs.
	Host string `json:"host,omitempty"`
	Node string `json:"node,omitempty"`
	// Gen and ID are those of the record. Since is when the host was fenced, by the clock of By.
	Gen   int       `json:"gen,omitempty"`
	ID    string    `json:"id,omitempty"`
	Since time.Time `json:"since,omitzero"`
	By    string    `json:"by,omitempty"`
	// Done and Total count the instances of the host.
	Done  int `json:"done,omitempty"`
	Total int `json:"total,omitempty"`

	// Owner has claimed or released the host, and Claim identifies that claim. PreviousOwner is set if the last owner
	// did not release the host. For Held and Resumed, Claim is the last claim before the event.
	Owner         string `json:"owner,omitempty"`
	Claim         string `json:"claim,omitempty"`
	PreviousOwner string `json:"before,omitempty"`
	// Hold is the kind of hold, for Held.
	Hold record.Hold `json:"hold,omitempty"`

	// Failure is when the host had failed, for Detected.
	Failure cluster.Failure `json:"failure,omitzero"`
	// BMCLog is set for BMCLogged. The journal has that event for each reading, and the last one has all entries.
	BMCLog *status.BMCLog `json:"bmc_log,omitempty"`
	// Heartbeat is the last one that this supervisor has seen of the host while it was not forced down, by Nova's
	// clock. Only the changes of a record have it.
	Heartbeat time.Time `json:"heartbeat,omitzero"`
	// Reboot is set for Returning if the host has rebooted without a fencing. Since and By are then the record's.
	Reboot record.Outage `json:"reboot,omitzero"`
	// BootCause is that of the same record.
	BootCause record.BootCause `json:"boot_cause,omitempty"`

	// Instance is the id of the instance that changed. Dest is the host that rebuilds it.
	Instance     string `json:"instance,omitempty"`
	InstanceName string `json:"name,omitempty"`
	Dest         string `json:"dest,omitempty"`
	// Project is the ID of the instance's project. It is empty for a result that this supervisor has only read from the
	// store. ProjectName is empty unless Keystone has told it before.
	Project     string `json:"project_id,omitempty"`
	ProjectName string `json:"project_name,omitempty"`

	// Reason classifies the event: what the host or the instance is waiting for. Earlier versions wrote none.
	Reason record.Reason `json:"reason,omitempty"`
	// Cause refines Reason for an instance. Its values are not stable: they only show which instances share a cause.
	Cause evacuate.Reason `json:"cause,omitempty"`
	// Why explains the event to an operator. It is for display only.
	Why string `json:"why,omitempty"`
	// Concern is that of the host after a change of its record. For an instance, only its urgency is set.
	Concern status.Concern `json:"-"`
	// HostCause says why the record is gone, for RecordDeleted. For Returning, it is that of the host's status.
	HostCause status.Cause `json:"-"`

	// Restarted is true for the verification of a guest that was started without an evacuation.
	Restarted bool `json:"restarted,omitempty"`
	// Evacuation is the ID of Nova's migration record, for the events of a verification. Finding, Subject and the
	// three times are from its verify.Result, and Since from the verify.Verification. Instance may be empty.
	Evacuation int          `json:"evacuation,omitempty"`
	Finding    verify.Cause `json:"finding,omitempty"`
	Subject    string       `json:"subject,omitempty"`
	SilentAt   time.Time    `json:"silent_at,omitzero"`
	AliveAt    time.Time    `json:"alive_at,omitzero"`
	DownAt     time.Time    `json:"down_at,omitzero"`
	// Accepted is true if a DiskReplaced raises no warning.
	Accepted bool `json:"accepted,omitempty"`
	// Proof is set if a DiskReplaced needs an operator.
	Proof disks.Proof `json:"proof,omitempty"`
	// Repeated is true if an earlier event has said the same to operators, and Resolved if the event ends a finding.
	Repeated bool `json:"-"`
	Resolved bool `json:"-"`

	// Run tells the crashes of an instance apart, for GuestCrashed and GuestRestarted, its hangs for GuestHung, and its
	// guests for GuestRemoved.
	Run string `json:"-"`

	// Lost is how many events were dropped, for the event Lost.
	Lost int64 `json:"lost,omitempty"`
}
