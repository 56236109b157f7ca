package record

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// ReasonPrefix begins every disabled_reason that nova-evac writes. It tells nova-evac's own
// disable from an operator's.
const ReasonPrefix = "nova-evac"

// NovaMarker is the part of a record that also stands in Nova, as the disabled_reason of the host's service. When
// two partitions of a cluster merge, the CIB can lose acknowledged writes. A comparison with Nova shows that.
type NovaMarker struct {
	// Gen, ID and Since are those of the record.
	Gen   int
	ID    string
	Since time.Time
	// FencedAt is when the host was fenced at the earliest, by Nova's clock. It may have been
	// up to Span later, in whole seconds. Zero: nobody who told Nova knew the moment.
	FencedAt    time.Time
	Uncertainty time.Duration
	// Claim is the last claim under which anything was sent; empty: nothing was.
	Claim string
	// Node is the cluster's name of the host; empty: it is the record's. If the record
	// is lost, nothing else tells which node a host map has mapped to Nova's name.
	Node string
}

// NovaMarker returns the witness that Nova should hold for this record.
func (r Record) NovaMarker() NovaMarker {
	return NovaMarker{Gen: r.Gen, ID: r.ID, Since: r.Since, Claim: r.Claim, Node: r.Node}
}

// OtherRecord reports whether two witnesses are of different records of the host. Then
// the host was let in between the two, and nothing tells which one is later.
func (w NovaMarker) OtherRecord(than NovaMarker) bool {
	return w.ID != "" && than.ID != "" && w.ID != than.ID
}

// LaterThan reports whether w is about a later fencing than another witness of the
// same record. If a version that makes no IDs has written one of them, the clocks
// decide. Gen does not, because it begins at 1 again after the host was let in.
func (w NovaMarker) LaterThan(than NovaMarker) bool {
	switch {
	case w.OtherRecord(than):
		return false
	case w.ID != "" && w.ID == than.ID:
		return w.Gen > than.Gen
	case w.Since.IsZero() || than.Since.IsZero():
		return w.Gen > than.Gen
	}
	return w.Since.Truncate(time.Second).After(than.Since.Truncate(time.Second))
}

// SameFencing reports whether two witnesses are about one fencing.
func (w NovaMarker) SameFencing(as NovaMarker) bool {
	return !w.OtherRecord(as) && w.Gen == as.Gen && w.Since.Truncate(time.Second).Equal(as.Since.Truncate(time.Second))
}

// DisabledReason returns the witness as a disabled_reason.
func (w NovaMarker) DisabledReason() string {
	text := fmt.Sprintf("%s gen=%d", ReasonPrefix, w.Gen)
	if w.ID != "" {
		text += " id=" + w.ID
	}
	text += " since=" + w.Since.UTC().Format(timeFormat)
	if !w.FencedAt.IsZero() {
		text += " at=" + w.FencedAt.UTC().Format(timeFormat)
		if seconds := int(w.Uncertainty / time.Second); seconds > 0 {
			text += " span=" + strconv.Itoa(seconds)
		}
	}
	if w.Claim != "" {
		text += " claim=" + w.Claim
	}
	const end = ": fenced; 'nova-evac status' says more"
	if node := " node=" + w.Node; w.Node != "" && len(text+node+end) <= maxReason {
		text += node
	}
	return text + end
}

// maxReason is the longest disabled_reason that Nova takes.
const maxReason = 255

// ParseMarker reads a witness from a disabled_reason. ours is false if somebody else has disabled the service.
func ParseMarker(reason string) (w NovaMarker, ours bool) {
	text, ours := strings.CutPrefix(reason, ReasonPrefix)
	if !ours {
		return w, false
	}
	text, _, _ = strings.Cut(text, ": ")
	for field := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(field, "=")
		switch key {
		case "gen":
			w.Gen, _ = number(value) // 0 if an operator has written something else
		case "id":
			w.ID = value
		case "since":
			w.Since, _ = time.Parse(timeFormat, value)
		case "at":
			w.FencedAt, _ = time.Parse(timeFormat, value)
		case "span":
			seconds, _ := number(value)
			w.Uncertainty = time.Duration(seconds) * time.Second
		case "claim":
			w.Claim = value
		case "node":
			w.Node = value
		}
	}
	return w, true
}
