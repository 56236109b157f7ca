package record

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// ReasonPrefix begins a marker. A disabled_reason that begins with it is nova-evac's, and not an operator's.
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
	// Released is true if a supervisor has released the host after the evacuation under Claim. It is for a gate that
	// cannot read the record, and is written only if that gate would stay closed otherwise.
	Released bool
	// Unproven is true if the host waits for the proof of an evacuated instance's disk. It is for such a gate too, and
	// Released ends it.
	Unproven bool
	// Power is the record's Found if that keeps the host off, and otherwise FoundUnknown.
	Power PowerFound
	// Maintenance is that of the record. It gets the room that the other fields leave.
	Maintenance MaintenanceNote
}

// NovaMarker returns the marker that Nova should hold for this record.
func (r Record) NovaMarker() NovaMarker {
	m := NovaMarker{Gen: r.Gen, ID: r.ID, Since: r.Since, Claim: r.Claim, Node: r.Node, Maintenance: r.Maintenance}
	if r.Found >= FoundOff {
		m.Power = r.Found
	}
	return m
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
	return !m.OtherRecord(other) && m.Gen == other.Gen &&
		m.Since.Truncate(time.Second).Equal(other.Since.Truncate(time.Second))
}

// DisabledReason encodes the marker as a disabled_reason.
func (m NovaMarker) DisabledReason() string {
	fields, end := m.encode()
	return fields + m.Maintenance.fieldWithin(maxReason-len(fields+end)) + end
}

// encode returns the two parts of a disabled_reason that stand before and after the note of a maintenance.
func (m NovaMarker) encode() (fields, end string) {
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
	if node := " node=" + m.Node; m.Node != "" && len(text+node+explanation) <= maxReason {
		text += node
	}
	if len(text+m.Power.field()+explanation) <= maxReason {
		text += m.Power.field()
	}
	if m.Released { // in place of the explanation, which is longer
		return text, " released=yes"
	}
	if m.Unproven {
		return text, " unproven=yes"
	}
	return text, explanation
}

// explanation ends a disabled_reason that is nova-evac's own.
const explanation = ": fenced; 'nova-evac status' says more"

// AppendMarker returns the disabled_reason of a fenced host that an operator had disabled: the operator's reason, and
// then the marker in brackets. marker is a result of NovaMarker.DisabledReason. If both do not fit, AppendMarker returns
// the operator's reason alone, and false.
func AppendMarker(operators, marker string) (reason string, fits bool) {
	opening := "["
	if operators != "" {
		opening = operators + " ["
	}
	room := maxReason - utf8.RuneCountInString(opening+"]")
	marker = strings.TrimSuffix(marker, explanation)
	if m, _ := ParseMarker(marker); m.Maintenance.Serial > 0 { // the note must not crowd the marker out
		fields, end := m.encode()
		end = strings.TrimSuffix(end, explanation)
		marker = fields + m.Maintenance.fieldWithin(room-len(fields+end)) + end
	}
	if m, _ := ParseMarker(marker); utf8.RuneCountInString(marker) > room { // a disabled host stays off without it
		marker = strings.Replace(marker, m.Power.field(), "", 1)
	}
	if utf8.RuneCountInString(marker) > room {
		return operators, false
	}
	return opening + marker + "]", true
}

// CutMarker splits a result of AppendMarker. For any other disabled_reason it returns that reason, "" and false.
func CutMarker(reason string) (operators, marker string, found bool) {
	at := strings.LastIndex(reason, "["+ReasonPrefix+" gen=")
	if at < 0 || !strings.HasSuffix(reason, "]") {
		return reason, "", false
	}
	return strings.TrimSuffix(reason[:at], " "), reason[at+1 : len(reason)-1], true
}

// maxReason is the maximum length of a disabled_reason in Nova.
const maxReason = 255

// ParseMarker parses a marker from a disabled_reason. ours is false if that has none.
func ParseMarker(reason string) (m NovaMarker, ours bool) {
	if _, appended, found := CutMarker(reason); found {
		reason = appended
	}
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
		case foundKey:
			m.Power = parseFound(value)
		case maintenanceKey:
			m.Maintenance = parseMaintenanceNote(value)
		case "released":
			m.Released = value == "yes"
		case "unproven":
			m.Unproven = value == "yes"
		}
	}
	return m, true
}
