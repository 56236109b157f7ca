package record

import (
	"strings"
	"time"
)

// HealthFencing is the cluster's last decision to fence a host for a bad health attribute. The zero value is none.
type HealthFencing struct {
	Host  string
	Stamp Stamp
}

// Encode returns the value to store: one line of key=value pairs.
func (f HealthFencing) Encode() string {
	return "at=" + f.Stamp.At.UTC().Format(time.RFC3339) + " by=" + f.Stamp.By + " host=" + f.Host
}

// ParseHealthFencing parses a value that Encode wrote, and ignores what it cannot parse.
func ParseHealthFencing(value string) (f HealthFencing) {
	for field := range strings.FieldsSeq(value) {
		switch key, text, _ := strings.Cut(field, "="); key {
		case "at":
			f.Stamp.At, _ = time.Parse(time.RFC3339, text)
		case "by":
			f.Stamp.By = text
		case "host":
			f.Host = text
		}
	}
	return f
}

// IsWithin reports whether the fencing may be less than d ago. The other arguments are those of Disarmed.Expired.
func (f HealthFencing) IsWithin(d time.Duration, now time.Time, machine string, seen time.Time) bool {
	window := Disarmed{At: f.Stamp.At, Until: f.Stamp.At.Add(d), By: f.Stamp.By}
	return !f.Stamp.At.IsZero() && !window.Expired(now, machine, seen)
}
