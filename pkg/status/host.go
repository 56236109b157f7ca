// Package status describes the hosts that are down. `nova-evac status` shows them as a table, as a live
// view, as lines and as JSON. The package is pure: it reads no clock, asks nobody and writes nothing.
package status

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Host is what is known of one host, as `status --output json` prints it.
type Host struct {
	Host string `json:"host"`
	// Node is the cluster's name of the host, if that is another one.
	Node string `json:"node,omitempty"`
	// Phase is that of the record, or one of the phases below.
	Phase record.Phase `json:"phase"`
	// Cause says why a host is Unfenced or Unprotected.
	Cause Cause  `json:"cause,omitempty"`
	Gen   int    `json:"gen"`
	Owner string `json:"owner"`
	// Power is off, on, or running: nova-compute was seen to run there.
	Power string `json:"power"`
	record.Counts
	Since   time.Time `json:"since"`
	Updated time.Time `json:"updated"`
	// WaitingFor is the text of the host's record.Status. Reason, Urgency and TimeoutSeconds are its typed fields.
	WaitingFor     string         `json:"waiting_for"`
	Reason         record.Reason  `json:"reason,omitempty"`
	Urgency        record.Urgency `json:"urgency"`
	TimeoutSeconds int            `json:"timeout_seconds,omitempty"`
	// Instances are those that are still on the host, if somebody asked for them.
	Instances []Instance `json:"instances,omitempty"`
}

// The phases that a record does not have.
const (
	// Held: the host has a record, and its evacuation is held.
	Held record.Phase = "held"
	// Malformed: nobody can read the record of the host.
	Malformed record.Phase = "malformed"
	// Unfenced: the cluster has lost or fenced the host, and the host has no record.
	Unfenced record.Phase = "unfenced"
	// Unprotected: under the cluster's configuration the host would not be evacuated. It has no record.
	Unprotected record.Phase = "unprotected"
	// Asked: the host fell silent together with others, and fence_nova_patience asks it before its power is
	// cut. The host has no record.
	Asked record.Phase = "asked"
	// Disarmed: an operator does not want the host to be evacuated. The host has no record.
	Disarmed record.Phase = "disarmed"
)

// Cause is why a host has no record, or would get none.
type Cause string

// The causes. Their names never change.
const (
	// FencingFailed: no device could cut the host's power.
	FencingFailed Cause = "fencing_failed"
	// FencingOff: the cluster fences nobody.
	FencingOff Cause = "fencing_off"
	// NoQuorum: this part of the cluster may not fence.
	NoQuorum Cause = "no_quorum"
	// NoHook: the fencing succeeds without a call of the hook.
	NoHook Cause = "no_hook"
	// Watchdog: the watchdog's time is over, but not everything agrees that the host is off.
	Watchdog Cause = "watchdog"
	// Rebooted: the host is back, and its guests are off.
	Rebooted Cause = "rebooted"
)

// Instance is one instance that is still on its host.
type Instance struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
	// Why says in words how the instance came to its state.
	State evacuate.State `json:"state"`
	Why   string         `json:"why,omitempty"`
	// Dest is the host that rebuilds the instance, and Began is when it began, by Nova's clock.
	Dest  string `json:"dest,omitempty"`
	Began string `json:"began,omitempty"`
}

// OfRecord gives a host as its record describes it. malformed is the reason if nobody can read the record.
func OfRecord(r record.Record, malformed error) Host {
	if malformed != nil {
		return Host{Host: r.Host, Phase: Malformed, Reason: record.ReasonMalformed, WaitingFor: malformed.Error()}
	}
	phase := r.Phase
	if (r.OnHold() || r.Hold == record.HeldBySource) && r.Unfinished() {
		phase = Held
	}
	power := map[record.PowerSeen]string{record.PowerOff: "off", record.PowerOn: "on", record.ComputeRunning: "running"}
	return Host{
		Host: r.Host, Node: r.Node, Phase: phase, Gen: r.Gen, Owner: r.Owner, Power: power[r.Power],
		Counts: r.Counts, Since: r.Since, Updated: r.Updated,
	}.WithStatus(r.Status)
}

// WithStatus returns the host with the text and the typed fields of a status.
func (h Host) WithStatus(s record.Status) Host {
	h.WaitingFor, h.Reason, h.Urgency, h.TimeoutSeconds = s.String(), s.Reason, s.Urgency, int(s.Timeout.Seconds())
	if s.IsZero() {
		h.Urgency = record.NoAction
	}
	return h
}

// underWay is true while the host is to be evacuated, and nothing holds that up.
func (h Host) underWay() bool { return h.Phase == record.Fenced || h.Phase == record.Evacuating }

// down is how many instances are down with the host; counted is false if nobody has counted them yet.
func (h Host) down() (n int, counted bool) {
	switch {
	case h.Phase == Disarmed, h.Phase == Unprotected:
		return 0, true
	case h.Phase == record.Returning && h.Failed > 0: // it is in service, and these do not run
		return h.Failed, true
	case h.Phase == record.Evacuated, h.Phase == record.Returning:
		return max(h.Skipped, len(h.Instances)), true
	case h.Total == 0 && len(h.Instances) > 0:
		return len(h.Instances), true
	}
	return max(h.Total-h.Done, len(h.Instances)), h.Total > 0
}

// mayRun is true if nobody knows whether the instances run: the host could not be powered off, or is on again.
func (h Host) mayRun() bool {
	return h.Phase == Asked || h.Phase == Unfenced && h.Cause != Rebooted ||
		h.Phase == Held && (h.Power == "on" || h.Power == "running")
}
