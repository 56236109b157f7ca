package record

import (
	"fmt"
	"strings"
	"time"
)

// AllHosts is the Host of a Disarmed for the whole cloud. No host has this name.
const AllHosts = "*"

// Disarmed is an operator's maintenance window. Hosts that die
// in it are fenced and recorded, and evacuated when it is over.
type Disarmed struct {
	// Host is one of the names of the host, or AllHosts.
	Host string
	// At is when the operator began the window, and Until when it ends, both by the clock of By. Until is zero
	// if somebody has edited it so that it cannot be read. Then the window ends when an operator ends it.
	At, Until time.Time
	// By is the machine on which the operator began the window.
	By string
	// Reason tells other operators why.
	Reason string

	read bool   // it comes from a store,
	raw  string // which has this value
}

// Encode returns the value: one line of key=value pairs, the reason last.
func (d Disarmed) Encode() string {
	if d.read {
		return d.raw
	}
	value := "until=" + d.Until.UTC().Format(time.RFC3339) + " at=" + d.At.UTC().Format(time.RFC3339)
	if d.By != "" {
		value += " by=" + d.By
	}
	return value + " reason=" + escape(normalize(d.Reason))
}

// ParseDisarmed reads a value that Encode wrote. It leaves out what it cannot read, and the host still counts as
// disarmed: a host that waits, and says why, is better than one that is evacuated against an operator's word.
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
		}
	}
	if d.At.IsZero() {
		d.Until = time.Time{}
	}
	return d
}

// MaxClockSkew is how far apart the clocks of two controllers are taken to be at most.
const MaxClockSkew = 30 * time.Minute

// Expired reports whether the window has ended for sure. now is the time by the clock of machine,
// and seen is when machine saw the window appear, by the same clock; zero: it did not. If it did,
// machine measures how long ago that was, however wrong its clock is. The machine on which the
// window was begun has the right time by definition. Any other one waits for MaxClockSkew more.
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

// Message says what becomes of a host that dies in the window.
func (d Disarmed) Message() Message {
	host, command := d.Host, "nova-evac arm "+d.Host
	if host == AllHosts {
		host, command = "a compute host", "nova-evac arm"
	}
	until := "an operator ends that"
	if !d.Until.IsZero() {
		until = FormatTime(d.Until)
	}
	return AsConfigured(ReasonMaintenance, fmt.Sprintf("Maintenance (%s).", Foreign(d.Reason)),
		fmt.Sprintf("If %s dies, its instances stay down until %s.", host, until)).WithCommand("end it early", command)
}
