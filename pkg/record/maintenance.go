package record

import (
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"
)

// MaintenanceNote is the copy of a failed host's maintenance in its record and in its Nova marker. The window decides
// whether the host is in maintenance. The note tells a window that was lost from one that an operator has ended.
type MaintenanceNote struct {
	// Serial counts the beginnings and the ends within one record, so it is odd during a maintenance. It orders the
	// notes, which the controllers' clocks cannot.
	Serial int
	// At and Reason are those of the window. An ended maintenance has no Reason.
	At     time.Time
	Reason string
}

// IsInForce reports whether the maintenance has begun, and has not ended.
func (n MaintenanceNote) IsInForce() bool { return n.Serial%2 == 1 }

// Describes reports whether the note is about this very window, whether or not that has ended.
func (n MaintenanceNote) Describes(window Disarmed) bool {
	return n.Serial > 0 && n.At.Equal(window.At.Truncate(time.Second))
}

// HasEnded reports whether the note proves that an operator has ended this very window.
func (n MaintenanceNote) HasEnded(window Disarmed) bool {
	return !n.IsInForce() && n.Describes(window) && !n.At.IsZero()
}

// Begun returns the note that follows n while window is in force.
func (n MaintenanceNote) Begun(window Disarmed) MaintenanceNote {
	if n.IsInForce() && n.Describes(window) {
		return n
	}
	return MaintenanceNote{
		Serial: n.Ended().Serial + 1, At: window.At.UTC().Truncate(time.Second), Reason: normalize(window.Reason),
	}
}

// Ended returns the note that follows n once no maintenance is in force.
func (n MaintenanceNote) Ended() MaintenanceNote {
	if !n.IsInForce() {
		return n
	}
	return MaintenanceNote{Serial: n.Serial + 1, At: n.At}
}

// Later returns the later of two notes. Of two with one serial it returns n, unless a marker has cut its reason.
func (n MaintenanceNote) Later(other MaintenanceNote) MaintenanceNote {
	isFuller := other.Serial == n.Serial && other.At.Equal(n.At) && len(other.Reason) > len(n.Reason)
	if other.Serial > n.Serial || isFuller {
		return other
	}
	return n
}

// Window returns the window that the note describes, for the host of this name.
func (n MaintenanceNote) Window(host string) Disarmed {
	return Disarmed{Host: host, At: n.At, Reason: n.Reason, Parks: true}
}

// maintenanceKey stores a MaintenanceNote, in a record and in a marker.
const maintenanceKey = "maintenance"

// encode returns one word of ASCII, or "" for the zero note. No reason can pass for a part of a record or a marker.
func (n MaintenanceNote) encode() string {
	if n.Serial == 0 {
		return ""
	}
	return strings.TrimSuffix(fmt.Sprintf("%d/%s/%s", n.Serial, n.At.Format(timeFormat), url.QueryEscape(n.Reason)), "/")
}

// fieldWithin returns the note as a field of a marker, with a leading space and at most room characters. It shortens
// the reason, and returns "" if that does not suffice.
func (n MaintenanceNote) fieldWithin(room int) string {
	for n.Serial > 0 {
		field, length := " "+maintenanceKey+"="+n.encode(), utf8.RuneCountInString(n.Reason)
		switch {
		case len(field) <= room:
			return field
		case length == 0:
			return ""
		case length <= len("..."):
			n.Reason = ""
		default:
			n.Reason = abridge(n.Reason, length-1)
		}
	}
	return ""
}

// parseMaintenanceNote returns the zero note for a value that it cannot read.
func parseMaintenanceNote(value string) MaintenanceNote {
	serialText, rest, _ := strings.Cut(value, "/")
	atText, reasonText, _ := strings.Cut(rest, "/")
	serial, serialErr := number(serialText)
	at, atErr := time.Parse(timeFormat, atText)
	if serialErr != nil || atErr != nil || serial == 0 {
		return MaintenanceNote{}
	}
	reason, _ := url.QueryUnescape(reasonText) // a maintenance counts without its reason, too
	return MaintenanceNote{Serial: serial, At: at.UTC().Truncate(time.Second), Reason: normalize(reason)}
}
