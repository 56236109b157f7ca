// Package report describes a host's outage, from its last sign of life until each of its instances works. A Report
// covers one fencing, and a Period all those of some days. Gather and Verifier query the cloud; Build is pure. A Site
// combines them for the command. Nova and the journal forget, so each supervisor's Keeper stores the reports in the
// controller's history, from which a Site reads the finished ones.
//
// The instances, their states and their attempts come from Nova and the record, so every controller reports the same. A
// supervisor's journal only adds what neither of them keeps: owners, holds, refused requests, why an instance was
// skipped, the bounds of a fencing whose record is gone, the times of the failure and of the guests' recovery, the
// BMC's log, and the instances that were deleted or have left the host since. A report lists its own gaps.
package report

import (
	"math"
	"strconv"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// Report is the history of one evacuation. All times are by Nova's clock, and exact to about a second, because Nova's
// timestamps are whole seconds. The controllers store its JSON, so keys are never renamed.
type Report struct {
	// Host is Nova's name of the host. Node is the cluster's name, if it differs.
	Host string `json:"host"`
	Node string `json:"node,omitempty"`
	// Gen and ID identify the fencing. Gen is 0 if it is unknown.
	Gen int    `json:"gen,omitempty"`
	ID  string `json:"id,omitempty"`
	// Fenced is when the host was fenced. If FencedUnknown is true, it is the start of the first evacuation instead.
	// Generated is when the report was built.
	Fenced        time.Time `json:"fenced"`
	FencedUnknown bool      `json:"fenced_unknown,omitempty"`
	Generated     time.Time `json:"made"`
	// Rebooted is true if the host has rebooted without a fencing. Fenced is then when that was recorded.
	Rebooted bool `json:"rebooted,omitempty"`
	// BootCause tells such a boot after a failure from a clean reboot. A record of 0.9.0 has none.
	BootCause record.BootCause `json:"boot_cause,omitempty"`
	// Failure is when the host had failed, or zero if the cluster does not know.
	Failure cluster.Failure `json:"failure,omitzero"`
	// BMCLog is what the host's BMC has logged around the failure. It is nil if this machine has not tried to read it.
	BMCLog *status.BMCLog `json:"bmc_log,omitempty"`
	// Superseded is when the report of an earlier fencing ends: the record was deleted, or the host was fenced again.
	// It is zero for the last fencing.
	Superseded time.Time `json:"superseded,omitzero"`
	// Phase is the phase of the record, empty if the record is gone.
	Phase string `json:"phase,omitempty"`
	// Completed is when the last instance was back, or zero while any is still down.
	Completed time.Time `json:"over,omitzero"`

	Counts   Counts   `json:"counts"`
	Downtime Downtime `json:"downtime"`
	// Instances are those that were on the host: first those whose downtime has no known end, then the longest.
	Instances []Instance `json:"instances"`
	// Events is the timeline, oldest first.
	Events []TimelineEntry `json:"events"`
	// Gaps lists what the report does not know, and why.
	Gaps []string `json:"lacks"`

	// hasVerification is false in a rehearsal.
	hasVerification bool
	// start is when the outage began. wasSilent is true if the host kept its power for a while after that.
	start     start
	wasSilent bool
}

// Counts count the instances by their states, and their evacuations.
type Counts struct {
	Instances int `json:"instances"`
	Back      int `json:"back"`
	Returned  int `json:"returned"`
	NotBack   int `json:"not_back"`
	Deleted   int `json:"deleted"`
	// Retries counts the attempts after each instance's first one, and Failures the attempts that failed.
	Retries  int `json:"retries"`
	Failures int `json:"failures"`
	// Takeovers counts how often another controller took over from a dead owner. Only journals record that.
	Takeovers int `json:"takeovers"`
}

// Downtime summarizes Instance.Downtime of the evacuated instances, except those that were stopped before.
type Downtime struct {
	Median Seconds `json:"median_seconds"`
	Worst  Seconds `json:"worst_seconds"`
	// WorstInstance is the name of the instance that was down longest.
	WorstInstance string `json:"worst_instance,omitempty"`
	// Counted is how many instances are included.
	Counted int `json:"counted"`
}

// Seconds is a duration that JSON encodes as a number of seconds.
type Seconds time.Duration

// MarshalJSON encodes the seconds, with a fraction.
func (s Seconds) MarshalJSON() ([]byte, error) {
	return strconv.AppendFloat(nil, time.Duration(s).Seconds(), 'g', -1, 64), nil
}

// UnmarshalJSON is the reverse of MarshalJSON.
func (s *Seconds) UnmarshalJSON(text []byte) error {
	seconds, err := strconv.ParseFloat(string(text), 64)
	*s = Seconds(math.Round(seconds * float64(time.Second)))
	return err
}

// String rounds the duration to whole seconds.
func (s Seconds) String() string { return time.Duration(s).Round(time.Second).String() }

// InstanceState is where an instance stands when the report is built.
//
// Three other types look similar, and answer other questions. A history.Outcome interprets one evacuation record of an
// instance that is still on the host. A record.InstanceState is the owner's verdict on what to do next; it depends on the
// owner's policy and memory, and ends when the instance moves. An event.Name is a change of that verdict, and has an
// effect on nothing. InstanceState is the only one that any controller can derive, at any later time, and the only one
// that covers instances after they have moved. AttemptResult is history.Outcome reduced to what is still known by then.
type InstanceState string

// The states of an instance.
const (
	// Back: it was evacuated to another host.
	Back InstanceState = "back"
	// Rebuilding: Nova shows an evacuation in progress.
	Rebuilding InstanceState = "rebuilding"
	// Waiting: it is on the fenced host, and Nova shows no attempt yet.
	Waiting InstanceState = "waiting"
	// Failed: the last attempt has failed, or Nova has refused the last request.
	Failed InstanceState = "failed"
	// Remains: the evacuation has ended, and the instance is still down on the fenced host.
	Remains InstanceState = "left"
	// Returned: it remained on its host, which has returned to service, and it is no longer down.
	Returned InstanceState = "returned"
	// Deleted: its user has deleted it.
	Deleted InstanceState = "deleted"
)

// down reports whether an instance in this state is still down.
func (s InstanceState) down() bool { return s != Back && s != Returned && s != Deleted }

// Instance is the history of one instance.
type Instance struct {
	ID    string        `json:"id"`
	Name  string        `json:"name,omitempty"`
	State InstanceState `json:"state"`
	// Project is the ID of its project. ProjectName is empty if neither Keystone nor the journal tells it.
	Project     string `json:"project_id,omitempty"`
	ProjectName string `json:"project_name,omitempty"`
	// On is the host where the instance is back, and Since is when. Since is zero if Nova no longer has the time.
	On    string    `json:"on,omitempty"`
	Since time.Time `json:"back,omitzero"`
	// Downtime runs from the fencing until the instance was back, or until now. Its users' is Interruption.
	Downtime Seconds `json:"downtime_seconds"`
	// Stopped is true if the instance does not run because it was stopped when the host died.
	Stopped bool `json:"stopped,omitempty"`
	// DiskMayBeReplaced is true if it was evacuated with a disk that is neither proven nor declared, or was given up.
	DiskMayBeReplaced bool `json:"disk_may_be_replaced,omitempty"`
	// GuestRemovedOn is the host on which nova-evac has removed a leftover guest of it, as far as the journal knows.
	GuestRemovedOn string `json:"guest_removed_on,omitempty"`
	// Why explains why the instance was not evacuated.
	Why      string    `json:"why,omitempty"`
	Attempts []Attempt `json:"attempts"`
	// Verification is set only for an instance that was evacuated.
	Verification Verification `json:"verification,omitzero"`
	// Interruption is zero for an instance that was stopped anyway, or was deleted before anything was known of it.
	Interruption Interruption `json:"outage,omitzero"`
	// Continued is true in a Period if the instance was still down at the host's next fencing, whose report has the
	// whole downtime.
	Continued bool `json:"continued,omitempty"`
	// NewHostFailed is true if On has failed too, before the instance was seen to work. On's report has it as well.
	NewHostFailed bool `json:"new_host_failed,omitempty"`
	// Counted is set in a Period. It is the part of the downtime that lies within the period, and in no earlier outage.
	Counted *Sum `json:"counted,omitempty"`

	// cause is equal for instances whose Why differs only in their names and IDs. It is empty if Why is.
	cause string
}

// AttemptResult is the result of one Attempt.
type AttemptResult string

// The results of an attempt.
const (
	AttemptSucceeded  AttemptResult = "done"
	AttemptFailed     AttemptResult = "failed"
	AttemptInProgress AttemptResult = "under way"
	// AttemptNoResult: Nova shows no result, and a later attempt has started.
	AttemptNoResult AttemptResult = "no end"
)

// Attempt is one request to evacuate an instance that Nova accepted.
type Attempt struct {
	// Request is the request id in Nova's logs.
	Request string        `json:"request_id,omitempty"`
	Began   time.Time     `json:"began"`
	Ended   time.Time     `json:"ended,omitzero"`
	Dest    string        `json:"dest,omitempty"`
	Result  AttemptResult `json:"result"`
	Why     string        `json:"why,omitempty"`
}

// TimelineEntry is an event of the host, or of one or more instances.
type TimelineEntry struct {
	Time time.Time `json:"time"`
	// Name is an event of the journal, HostFailed, Takeover or InstanceBack.
	Name event.Name `json:"event"`
	// Instances are the ids of the affected instances. It is empty for an event of the host.
	Instances []string `json:"instances,omitempty"`
	// What describes the event.
	What string `json:"what"`
}

// The timeline's own events, which no journal has.
const (
	// HostFailed: the estimated moment of the failure for which the host was fenced.
	HostFailed event.Name = "host_failed"
	// LastHeartbeat: the host's last sign of life, where the cluster does not know when it failed.
	LastHeartbeat event.Name = "last_heartbeat"
	// EarlierFencing: the fencing of an earlier generation of the same record.
	EarlierFencing event.Name = "earlier_fencing"
	// Repaired: an instance works that had started with a fault.
	Repaired event.Name = "repaired"
	// Takeover: another controller has claimed the host after its owner had died.
	Takeover event.Name = "takeover"
	// InstanceBack: an instance is on another host, or was started again on its own.
	InstanceBack event.Name = "back"
)
