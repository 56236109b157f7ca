package record

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ReasonPrefix begins every disabled_reason that nova-evac writes, to distinguish it from an operator's.
const ReasonPrefix = "nova-evac"

// NovaMarker is the part of a record that is also stored in Nova, as the disabled_reason of the host's service. The CIB
// can lose acknowledged writes when two partitions of a cluster merge; comparing it with the marker detects that.
type NovaMarker struct {
	// Gen, ID and Since are those of the record.
	Gen   int
	ID    string
	Since time.Time
	// FencedAt is the earliest possible time of the fencing, on Nova's clock, or zero if no writer of the marker knew
	// it. The fencing may have been up to Uncertainty later, in whole seconds.
	FencedAt    time.Time
	Uncertainty time.Duration
	// Claim is the last claim under which requests were submitted, or empty if none were.
	Claim string
	// Node is the host's name in the cluster, or empty if it is the record's name. If the record is lost, nothing else
	// shows which node a host map has mapped to Nova's name.
	Node string
}

// NovaMarker returns the marker that Nova should hold for this record.
func (r Record) NovaMarker() NovaMarker {
	return NovaMarker{Gen: r.Gen, ID: r.ID, Since: r.Since, Claim: r.Claim, Node: r.Node}
}

// OtherRecord reports whether two markers belong to different records of the host. The host then returned to service
// between the two, and their order is unknown.
func (m NovaMarker) OtherRecord(other NovaMarker) bool {
	return m.ID != "" && other.ID != "" && m.ID != other.ID
}

// LaterThan reports whether m describes a later fencing than another marker of the same record. If either was written
// by a version without IDs, the timestamps decide, because Gen restarts at 1 after the host returns to service.
func (m NovaMarker) LaterThan(other NovaMarker) bool {
	switch {
	case m.OtherRecord(other):
		return false
	case m.ID != "" && m.ID == other.ID:
		return m.Gen > other.Gen
	case m.Since.IsZero() || other.Since.IsZero():
		return m.Gen > other.Gen
	}
	return m.Since.Truncate(time.Second).After(other.Since.Truncate(time.Second))
}

// SameFencing reports whether two markers describe the same fencing.
func (m NovaMarker) SameFencing(other NovaMarker) bool {
	return !m.OtherRecord(other) && m.Gen == other.Gen && m.Since.Truncate(time.Second).Equal(other.Since.Truncate(time.Second))
}

// DisabledReason encodes the marker as a disabled_reason.
func (m NovaMarker) DisabledReason() string {
	text := fmt.Sprintf("%s gen=%d", ReasonPrefix, m.Gen)
	if m.ID != "" {
		text += " id=" + m.ID
	}
	text += " since=" + m.Since.UTC().Format(timeFormat)
	if !m.FencedAt.IsZero() {
		text += " at=" + m.FencedAt.UTC().Format(timeFormat)
		if seconds := int(m.Uncertainty / time.Second); seconds > 0 {
			text += " span=" + strconv.Itoa(seconds)
		}
	}
	if m.Claim != "" {
		text += " claim=" + m.Claim
	}
	const end = ": fenced; 'nova-evac status' says more"
	if node := " node=" + m.Node; m.Node != "" && len(text+node+end) <= maxReason {
		text += node
	}
	return text + end
}

// maxReason is the maximum length of a disabled_reason in Nova.
const maxReason = 255

// ParseMarker parses a marker from a disabled_reason. ours is false if nova-evac did not write that reason.
func ParseMarker(reason string) (m NovaMarker, ours bool) {
	text, ours := strings.CutPrefix(reason, ReasonPrefix)
	if !ours {
		return m, false
	}
	text, _, _ = strings.Cut(text, ": ")
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		switch key {
		case "gen":
			m.Gen, _ = number(value) // 0 if an operator has written something else
		case "id":
			m.ID = value
		case "since":
			m.Since, _ = time.Parse(timeFormat, value)
		case "at":
			m.FencedAt, _ = time.Parse(timeFormat, value)
		case "span":
			seconds, _ := number(value)
			m.Uncertainty = time.Duration(seconds) * time.Second
		case "claim":
			m.Claim = value
		case "node":
			m.Node = value
		}
	}
	return m, true
}
