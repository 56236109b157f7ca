package status

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/screen"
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
	return record.Lines(cmp.Or(record.DisplayText(h.textAt(now)), h.activity()))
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

// states lists the instance states with their labels, the most urgent first.
var states = []struct {
	state evacuate.State
	label string
	style screen.Style
}{
	{evacuate.Failed, "failed", screen.Red},
	{evacuate.Unconfirmed, "unconfirmed", screen.Yellow},
	{evacuate.Skipped, "stays", screen.Yellow},
	{evacuate.Rebuilding, "starting", screen.Cyan},
	{evacuate.Sent, "starting", screen.Cyan},
	{evacuate.Waiting, "queued", screen.Plain},
}

// instances renders the instances that remain on a host, if they were requested.
func instances(h Host, view Viewer) string {
	var b strings.Builder
	if down, _ := h.downWithHost(); view.Instances && len(h.Instances) == 0 && down > 0 {
		noNames := "Its instances are not listed yet. Retry in a few seconds."
		if h.Phase == Unfenced { // supervisors only count those
			noNames = "To list its instances: openstack server list --all-projects --host " + h.Host
		}
		b.WriteString(screen.Indented(noNames, screen.Plain, view.Terminal))
	}
	type row struct {
		Instance
		urgency int
		state   screen.Cell
	}
	var rows []row
	width := 0 // of the state column
	for _, i := range h.Instances {
		r := row{Instance: i, urgency: len(states), state: plain(screen.OneLine(string(i.State)))}
		for n, s := range states {
			if s.state == i.State {
				r.urgency, r.state = n, screen.Cell{Text: s.label, Style: s.style}
			}
		}
		if h.mayRun() && i.State == evacuate.Waiting {
			r.state = screen.Cell{Text: "may run", Style: screen.Red}
		}
		rows, width = append(rows, r), max(width, screen.Width(r.state.Text))
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(a.urgency, b.urgency) })
	textWidth := max(view.Width-len(screen.Indent)-width-screen.Gap, 8)
	first := map[string]string{} // name of the first instance with each reason
	for _, r := range rows {
		if r.Name != "" && r.Why != "" {
			name := record.QuoteName(r.Name)
			if reason := strings.ReplaceAll(r.Why, name, ""); first[reason] != "" {
				r.Why = "same as " + first[reason]
			} else {
				first[reason] = name
			}
		}
		b.WriteString(view.Row([]screen.Cell{{}, r.state, plain(r.text())}, []int{0, width, textWidth}))
	}
	return b.String()
}

// text describes an instance, except for its state.
func (i Instance) text() string {
	text := record.QuoteName(i.Name) + " " + i.ID
	if i.Dest != "" {
		text += ", on " + i.Dest
	}
	if i.Began != "" {
		text += ", since " + i.Began
	}
	if i.Why != "" {
		text += ": " + i.Why
	}
	return screen.OneLine(text)
}
