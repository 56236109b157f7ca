package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// advice renders the lines below a host: what is wrong, what happens next and what to do.
func advice(h Host, view Viewer) string {
	var b strings.Builder
	for _, line := range h.advice(view) {
		b.WriteString(screen.Indented(line, adviceStyle(h), view.Terminal))
	}
	return b.String()
}

// advice splits the host's status text into lines.
func (h Host) advice(view Viewer) []string {
	return commandLines(h.displayLines(view.Now), view)
}

// displayLines returns the messages and steps of the host's status, worded for a screen.
func (h Host) displayLines(now time.Time) []string {
	own := record.Lines(cmp.Or(record.DisplayText(h.textAt(now)), h.activity()))
	return slices.Concat(own, h.bmcLines(), record.Lines(h.Unstable), h.maintenanceLines())
}

// activity explains a record that has no status while its owner returns the host to service. That may take minutes.
func (h Host) activity() string {
	if h.Phase != record.Returning || h.Owner == "" || h.Power == "off" {
		return ""
	}
	return "The host is returning to service. Guests that its outage has left off are being started."
}

// commandLines splits messages into lines. Each command ends a line, and gets a line of its own if it does not fit beside
// its purpose.
func commandLines(messages []string, view Viewer) []string {
	var lines []string
	for _, message := range messages {
		text := screen.OneLine(message)
		if last := strings.LastIndex(text, ". "); last > 0 && strings.Contains(text[last:], ": ") {
			lines = append(lines, text[:last+1])
			text = text[last+2:]
		}
		wide := view.Width > 0 && len(screen.Indent)+screen.Width(text) > view.Width
		if last := strings.LastIndex(text, ": "); last >= 0 && !strings.HasSuffix(text, ".") && wide {
			lines = append(lines, text[:last+1])
			text = text[last+2:]
		}
		lines = append(lines, text)
	}
	return lines
}

// adviceStyle returns red if there is a risk of split brain.
func adviceStyle(h Host) screen.Style {
	if h.Phase == Unfenced || h.Reason == record.ReasonSecondGuest || h.Phase == Held && h.Power != "off" {
		return screen.Red
	}
	return screen.Plain
}
