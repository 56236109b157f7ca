package status

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Changes returns one line for each host of which there is news between two polls, for append-only output.
func Changes(before, now []Host) []string {
	var lines []string
	for _, h := range now {
		was, _ := find(before, h.Host)
		if line := news(was, h); line != "" {
			lines = append(lines, line)
		}
	}
	for _, h := range before {
		if _, there := find(now, h.Host); !there {
			lines = append(lines, gone(h))
		}
	}
	return lines
}

// news returns a host's line, or "" if there is no news. The line has the status text and the verification if they are
// new, and for as long as they ask something of an operator.
func news(was, h Host) string {
	text, newStatus, newArrivals := lineHead(h), hasNewStatus(was, h), hasNewArrivals(was, h)
	if text == lineHead(was) && !newStatus && !newArrivals {
		return ""
	}
	if h.WaitingFor != "" && (newStatus || h.Urgency != record.NoAction) {
		text += ". " + record.DisplayText(h.WaitingFor)
	}
	if newArrivals || h.Arrivals.NeedsOperator() {
		text += " | " + h.Arrivals.String()
	}
	return screen.OneLine(text)
}

// lineHead returns the part of a host's line in which every change is news.
func lineHead(h Host) string {
	text := h.Host + ": " + string(h.Phase)
	if h.Total > 0 && h.Phase != Unfenced {
		text += fmt.Sprintf(", %d of %d instances on other hosts", h.Done, h.Total)
	}
	if h.Failed > 0 {
		text += fmt.Sprintf(", %d failed", h.Failed)
	}
	if h.Skipped > 0 {
		text += fmt.Sprintf(", %d remain", h.Skipped)
	}
	if h.Gen > 1 {
		text += fmt.Sprintf(", generation %d", h.Gen)
	}
	if h.Owner != "" && h.inProgress() {
		text += ", owner " + h.Owner
	}
	return text
}

// hasNewStatus reports whether the status text is news. While an evacuation needs nobody, the numbers, examples and
// times in its text change with most polls, so only another reason or a further setback counts.
func hasNewStatus(was, h Host) bool {
	if !h.proceeds() || !was.proceeds() {
		return h.WaitingFor != was.WaitingFor
	}
	hasSetback := h.Failed > was.Failed || h.Skipped > was.Skipped
	return h.WaitingFor != "" && (h.Reason != was.Reason || hasSetback)
}

// proceeds reports whether the host is being evacuated, and waits for no operator.
func (h Host) proceeds() bool { return h.inProgress() && h.Urgency == record.NoAction }

// hasNewArrivals reports whether the verification is news. During the evacuation only its findings are, since each
// instance would otherwise add a line when it starts, and another when it works.
func hasNewArrivals(was, h Host) bool {
	switch {
	case h.Arrivals.IsZero():
		return false
	case h.inProgress():
		hasFirstReplacedDisk := len(h.Arrivals.ReplacedDisks) > 0 && len(was.Arrivals.ReplacedDisks) == 0
		return h.Arrivals.NeedsLook != was.Arrivals.NeedsLook || hasFirstReplacedDisk
	}
	return was.inProgress() || h.Arrivals.String() != was.Arrivals.String()
}
