package record

import (
	"strings"
	"time"
)

// Drained is the period of a host's last drain, in which the migrations began that 'maintenance --move-back' undoes.
type Drained struct {
	// Host is Nova's name of the host.
	Host string
	// From and Until are on Nova's clock, so that every controller can compare them with Nova's records. Until is zero
	// while the drain has not been ended.
	From, Until time.Time
}

// IsOpen reports whether the drain has not been ended.
func (d Drained) IsOpen() bool { return d.Until.IsZero() }

// Covers reports whether a time on Nova's clock is within the drain.
func (d Drained) Covers(t time.Time) bool {
	return !t.Before(d.From) && (d.IsOpen() || !t.After(d.Until))
}

// Encode returns the value to store: one line of key=value pairs.
func (d Drained) Encode() string {
	value := "from=" + d.From.UTC().Format(time.RFC3339)
	if !d.IsOpen() {
		value += " until=" + d.Until.UTC().Format(time.RFC3339)
	}
	return value
}

// ParseDrained parses a value that Encode wrote, and skips unknown keys. It returns false if a time is missing or
// malformed: a wrong period would move instances that no drain has moved.
func ParseDrained(host, value string) (Drained, bool) {
	d := Drained{Host: host}
	for field := range strings.FieldsSeq(value) {
		var err error
		switch key, text, _ := strings.Cut(field, "="); key {
		case "from":
			d.From, err = time.Parse(time.RFC3339, text)
		case "until":
			d.Until, err = time.Parse(time.RFC3339, text)
		}
		if err != nil {
			return Drained{}, false
		}
	}
	return d, !d.From.IsZero()
}
