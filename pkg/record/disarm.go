package record

import (
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// AllHosts is the Host of a Disarmed that covers the whole cloud. No host has this name.
const AllHosts = "*"

// Disarmed is an operator's maintenance window. Hosts that fail during it are evacuated when it ends.
type Disarmed struct {
	// Host is one of the names of the host, or AllHosts.
	Host string
	// At is when the window began, and Until is when it ends, both on the clock of By. Until is zero in a trial, and
	// if the stored value cannot be parsed; the window then lasts until an operator ends it.
	At, Until time.Time
	// By is the machine on which the operator began the window.
	By string
	// Reason is the operator's note to other operators.
	Reason string
	// Parks is true for the window of 'nova-evac maintenance', which has no end. Its host stays parked meanwhile.
	Parks bool

	read bool   // parsed from a store
	raw  string // the stored value, if read is true
}

// NewTrial returns the window with which a site is installed that wants to watch nova-evac before trusting it.
func NewTrial(at time.Time, by string) Disarmed {
	return Disarmed{Host: AllHosts, At: at, By: by, Reason: "a trial"}
}

// IsTrial reports whether the window covers the whole cloud until an operator arms it. Nobody has chosen that the
// instances of a failed host wait for so long, so they raise a critical alert.
func (d Disarmed) IsTrial() bool { return d.Host == AllHosts && d.Until.IsZero() && !d.At.IsZero() }

// WithoutTrial returns the windows that say that an operator is at work. A trial does not.
func WithoutTrial(windows []Disarmed) []Disarmed {
	return lists.Without(windows, Disarmed.IsTrial)
}

// Encode returns the value to store: one line of key=value pairs, the reason last.
func (d Disarmed) Encode() string {
	if d.read {
		return d.raw
	}
	value := "until=" + d.Until.UTC().Format(time.RFC3339) + " at=" + d.At.UTC().Format(time.RFC3339)
	if d.By != "" {
		value += " by=" + d.By
	}
	if d.Parks {
		value += " park=yes"
	}
	return value + " reason=" + escape(normalize(d.Reason))
}

// ParseDisarmed parses a value that Encode wrote. It ignores what it cannot parse, and the host still counts as
// disarmed: a host that waits with a stated reason is better than one evacuated against an operator's instruction.
func ParseDisarmed(host, value string) Disarmed {
	d := Disarmed{Host: host, read: true, raw: value}
	fields, reason, _ := strings.Cut(" "+value, " reason=")
	d.Reason = normalize(reason)
	for field := range strings.FieldsSeq(fields) {
		switch key, text, _ := strings.Cut(field, "="); key {
		case "until":
			d.Until, _ = time.Parse(time.RFC3339, text)
		case "at":
			d.At, _ = time.Parse(time.RFC3339, text)
		case "by":
			d.By = text
		case "park":
			d.Parks = text == "yes"
		}
	}
	if d.At.IsZero() {
		d.Until = time.Time{}
	}
	return d
}

// MaxClockSkew is the largest assumed difference between the clocks of two controllers.
const MaxClockSkew = 30 * time.Minute

// Expired reports whether the window has certainly ended. now is the time on machine's clock, and seen is when machine
// saw the window appear, on the same clock, or zero if it did not.
//
// A machine that saw it appear measures the elapsed time, however wrong its clock is. The machine on which the window
// began has the right time by definition. Any other waits an additional MaxClockSkew.
func (d Disarmed) Expired(now time.Time, machine string, seen time.Time) bool {
	switch {
	case d.Until.IsZero():
		return false
	case !seen.IsZero():
		return now.Sub(seen) >= d.Until.Sub(d.At)
	case machine != "" && machine == d.By:
		return !now.Before(d.Until)
	}
	return now.Sub(d.Until) >= MaxClockSkew
}

// Message describes what happens to a host that dies during the window.
func (d Disarmed) Message() Message {
	if d.Parks {
		return AsConfigured(ReasonMaintenance, fmt.Sprintf("Maintenance (%s).", Foreign(d.Reason)),
			d.Host+" is neither switched nor evacuated.").WithCommand("end that", "nova-evac maintenance --end "+d.Host)
	}
	if d.IsTrial() {
		return AsConfigured(ReasonMaintenance, "Disarmed for a trial.",
			"nova-evac reports failed hosts, and recovers none.").WithCommand("protect the hosts", "nova-evac arm")
	}
	host, command := d.Host, "nova-evac arm "+d.Host
	if host == AllHosts {
		host, command = "a compute host", "nova-evac arm"
	}
	until := "an operator arms it"
	if !d.Until.IsZero() {
		until = FormatTime(d.Until)
	}
	return AsConfigured(ReasonMaintenance, fmt.Sprintf("Disarmed (%s).", Foreign(d.Reason)),
		fmt.Sprintf("If %s fails, its instances stay down until %s.", host, until)).
		WithCommand("end it early", command)
}
