package record

import "slices"

// PowerFound is how the first fencing of an outage has found the host's power. It decides whether nova-evac powers the
// host on unasked. A higher value is a stronger hint that somebody is working on the machine.
type PowerFound int

const (
	// FoundUnknown means that nobody has asked the host's power devices, or that they could not tell.
	FoundUnknown PowerFound = iota
	// FoundOn means that the power was on, so the cluster has cut it.
	FoundOn
	// FoundOff means that the power devices reported the host as off before the cluster switched it.
	FoundOff
	// ConfirmedOff means that an operator has confirmed or declared that the host is off.
	ConfirmedOff
)

// foundKey stores a PowerFound, in a record and in a NovaMarker.
const foundKey = "found"

var foundNames = []string{"", "on", "off", "confirmed"}

// String returns the stored value, which is empty for FoundUnknown.
func (f PowerFound) String() string { return foundNames[f] }

// field returns its part of a NovaMarker, which is empty for FoundUnknown.
func (f PowerFound) field() string {
	if f == FoundUnknown {
		return ""
	}
	return " " + foundKey + "=" + f.String()
}

// parseFound never fails: a value of a later version is unknown.
func parseFound(value string) PowerFound { return PowerFound(max(slices.Index(foundNames, value), 0)) }

// FoundAfter returns Found after another fencing of the record's host, which has found the power like this.
//
// A repeated fencing finds the host off because the first one has cut its power, so it changes nothing. But a host that
// has been on since may have been switched off by hand, and an operator's word always counts.
func (r Record) FoundAfter(found PowerFound) PowerFound {
	switch {
	case r.IsKnownToRun(): // this is another outage
		return found
	case r.Power != PowerOff, found == ConfirmedOff:
		return max(r.Found, found)
	}
	return r.Found
}

// WithFound returns the record with Found set.
func (r Record) WithFound(found PowerFound) Record {
	r.Found = found
	return r
}
