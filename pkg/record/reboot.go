package record

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Outage is the interval in which the guests of a host went off that has rebooted without a fencing. Both times are on
// Nova's clock, so that every supervisor tells these guests from the ones that had stopped before.
type Outage struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// IsZero reports whether there is no such outage.
func (o Outage) IsZero() bool { return o.From.IsZero() }

func (o Outage) encode() string {
	if o.IsZero() {
		return ""
	}
	return o.From.UTC().Format(timeFormat) + "/" + o.To.UTC().Format(timeFormat)
}

func parseOutage(text string) (Outage, error) {
	first, last, _ := strings.Cut(text, "/")
	from, fromErr := time.Parse(timeFormat, first)
	to, toErr := time.Parse(timeFormat, last)
	if fromErr != nil || toErr != nil || to.Before(from) {
		return Outage{}, errors.New("not an interval")
	}
	return Outage{from.UTC(), to.UTC()}, nil
}

// BootCause is why a host has booted without a fencing.
type BootCause string

// The causes. Their values are stored.
const (
	// NoFailure means that the host had left cleanly or was in maintenance, or that the record's writer has not judged.
	NoFailure BootCause = ""
	// HostFailed means that the host has failed, as by a panic or a reset.
	HostFailed BootCause = "failure"
	// ClusterFailed means that the host went down with the whole cluster, and has booted at its cold start.
	ClusterFailed BootCause = "cold_start"
)

// bootKey stores Record.BootCause, followed by since. It is void if that differs from the record's, because release
// 0.9.0 copies the key into the record of the host's next outage.
const bootKey = "boot"

func (r Record) encodeBootCause() string {
	if r.BootCause == NoFailure {
		return ""
	}
	return string(r.BootCause) + "/" + r.Since.UTC().Format(timeFormat)
}

func (r Record) parseBootCause(value string) BootCause {
	cause, since, _ := strings.Cut(value, "/")
	if !r.IsReboot() || since != r.Since.Format(timeFormat) {
		return NoFailure
	}
	return BootCause(cause)
}

// WithBootCause returns the record, which must be one of a reboot, with BootCause set.
func (r Record) WithBootCause(cause BootCause) Record {
	r.BootCause = cause
	return r
}

// NewlyRebooted returns the record of a host that is up after a boot without a fencing, with off guests that do not run.
// Nothing is evacuated, and its gate is open: the host only goes through the return to service.
func NewlyRebooted(host, node string, outage Outage, off int, now Stamp) Record {
	r := NewlyFenced(host, node, now).WithPhase(Returning)
	r.Power, r.Counts = ComputeRunning, Counts{Total: off, Skipped: off}
	r.Outage = Outage{outage.From.UTC().Truncate(time.Second), outage.To.UTC().Truncate(time.Second).Add(time.Second)}
	r.Status = Join(NoActionNeeded(ReasonInstancesDown, fmt.Sprintf("%s has rebooted without a fencing.", host),
		"nova-evac starts the guests that the boot has left off."))
	return r
}

// IsReboot reports whether the record is one of NewlyRebooted, and the host has not been fenced since. A stored record
// of a later generation may still have the outage.
func (r Record) IsReboot() bool { return r.Gen == 1 && !r.Outage.IsZero() }

// RebootedAgain returns the record that takes the place of r, which must await guests, after another boot of its host.
// Its ID dates from r's outage, so that FirstFenced still covers what that has done to the instances. An
// operator's admit still applies.
func (r Record) RebootedAgain(outage Outage, off int, now Stamp) Record {
	first := r.FirstFenced()
	if r.IsReboot() && r.Outage.From.Before(first) {
		first = r.Outage.From
	}
	next := NewlyRebooted(r.Host, r.Node, outage, off, now)
	next.ID, next.NameConfirmed, next.Extra = newID(first.Add(-time.Nanosecond)), r.NameConfirmed, r.Extra
	if r.Request == RequestAdmit {
		next.Request = r.Request
	}
	return next
}

// FollowsEarlierOutage reports whether the record is a result of RebootedAgain.
func (r Record) FollowsEarlierOutage() bool { return r.IsReboot() && r.FirstFenced().Before(r.Since) }

// ReportsGuestsDown reports whether the host has returned to service, and the record is kept for instances that do not
// run.
func (r Record) ReportsGuestsDown() bool { return r.Phase == Returning && r.Failed > 0 }

// AwaitsGuests reports whether the record exists only for instances that are down on a host that is in service, unless
// Nova says otherwise.
func (r Record) AwaitsGuests() bool {
	return r.ReportsGuestsDown() || r.Phase == Returning && r.IsReboot()
}

// StartsAllGuests reports whether the host has kept all its instances: nothing was evacuated.
func (r Record) StartsAllGuests() bool { return r.IsReboot() || r.IsColdStart() }
