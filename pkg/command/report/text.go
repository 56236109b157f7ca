package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Text formats the report for a terminal.
func (r Report) Text(terminal screen.Terminal) string {
	var b strings.Builder
	for _, line := range []string{r.title(), r.summary(), r.interruptionSummary(), r.incidents()} {
		if line != "" {
			b.WriteString(screen.Note(line, terminal))
		}
	}
	for _, f := range r.findingTexts() {
		b.WriteString("\n" + screen.Note(f.Headline, terminal))
		for _, line := range append([]string{f.LikelyCause}, f.Commands...) {
			b.WriteString(screen.Indented(line, screen.Plain, terminal))
		}
	}
	if summary := r.bmcSummary(); summary != "" {
		b.WriteString("\n" + screen.Note(summary, terminal))
	}
	if rows := r.bmcRows(); rows != nil {
		b.WriteString(screen.Grid(slices.Insert(rows, 0, []string{"TIME", "AFTER", "ENTRY"}), terminal))
	}
	rows := [][]string{{"TIME", "AFTER", "EVENT"}}
	for _, e := range r.Events {
		rows = append(rows, []string{clockTime(e.Time), r.elapsed(e.Time), e.What})
	}
	b.WriteString("\n" + screen.Grid(rows, terminal))
	if slices.ContainsFunc(r.Events, func(e TimelineEntry) bool { return len(e.Instances) > hostname.MaxNamed }) {
		b.WriteString(screen.Note("With --output json, each event lists all its instances.", terminal))
	}
	if len(r.Instances) > 0 {
		rows = [][]string{{"INSTANCE", "DOWN", "TRIES", "STATE", "ON", "PROJECT", "ID"}}
		for n, why := range r.explanations() {
			i, about := r.Instances[n], r.Instances[n].ID
			if why != "" {
				about += ": " + why
			}
			rows = append(rows, []string{cmp.Or(i.Name, "-"), r.downtimeText(i), fmt.Sprint(len(i.Attempts)), i.label(),
				cmp.Or(i.location(), "-"), i.projectLabel(), about})
		}
		b.WriteString("\n" + screen.Grid(rows, terminal))
	}
	if rows := r.interruptionRows(); rows != nil {
		b.WriteString("\n" + screen.Grid(rows, terminal))
	}
	for _, note := range r.interruptionNotes() {
		b.WriteString(screen.Note(note, terminal))
	}
	return b.String() + gapsText(r.Gaps, terminal)
}

// gapsText lists gaps below an empty line, or returns "" if there are none.
func gapsText(gaps []string, terminal screen.Terminal) string {
	if len(gaps) == 0 {
		return ""
	}
	text := "\n" + screen.Note("Missing from this report:", terminal)
	for _, gap := range gaps {
		text += screen.Item(gap, terminal)
	}
	return text
}

// title names the host and the fencing.
func (r Report) title() string {
	what := r.Host
	if r.Node != "" {
		what += " (node " + r.Node + ")"
	}
	if r.FencedUnknown {
		return what + " was evacuated, starting at " + r.Fenced.Format(time.RFC3339)
	}
	if r.Rebooted {
		return what + " had " + r.describeBoot() + " by " + r.Fenced.Format(time.RFC3339)
	}
	what += " was fenced at " + r.Fenced.Format(time.RFC3339)
	if r.Gen > 1 {
		what += fmt.Sprintf(", generation %d", r.Gen)
	}
	return what
}

// describeBoot says what a host has done that has booted without a fencing.
func (r Report) describeBoot() string {
	switch r.BootCause {
	case record.HostFailed:
		return "failed, and rebooted without a fencing"
	case record.ClusterFailed:
		return "booted at a cold start"
	}
	return "rebooted without a fencing"
}

// evacuated returns how many instances were evacuated, and how many of them are known to work.
func (r Report) evacuated() string {
	text := fmt.Sprintf("Evacuated: %d of %d instances.", r.Counts.Back, r.Counts.Instances)
	if r.Counts.Back > 0 {
		text += " Of these: " + r.verificationSummary() + "." + r.diskSummary()
	}
	return text
}

// predicted returns how many instances a rehearsal brings back, and when.
func (r Report) predicted() string {
	c, d := r.Counts, r.Downtime
	text := fmt.Sprintf("Back: %d of %d instances", c.Back, c.Instances)
	switch {
	case d.Counted == 1:
		text += fmt.Sprintf(", %s after the fencing", d.Worst)
	case d.Counted > 1:
		text += fmt.Sprintf(", half of them within %s of the fencing, the last one (%s) after %s", d.Median,
			record.QuoteName(d.WorstInstance), d.Worst)
	}
	return text + "."
}

// summary counts the instances by their states.
func (r Report) summary() string {
	c, text := r.Counts, r.predicted()
	if r.hasVerification {
		text = r.evacuated()
	}
	if c.Returned > 0 {
		text += fmt.Sprintf(" Returned with their host: %d.", c.Returned)
	}
	switch {
	case c.NotBack == 0:
	case r.Superseded.IsZero():
		text += fmt.Sprintf(" Still down: %d, for %s.", c.NotBack, r.elapsed(r.Generated))
	default:
		text += fmt.Sprintf(" Not recovered after %s, when this report ends: %d.", r.elapsed(r.Superseded), c.NotBack)
	}
	if c.Deleted > 0 {
		text += fmt.Sprintf(" Deleted by their users: %d.", c.Deleted)
	}
	return text
}

// incidents counts failures, retries and takeovers. It returns "" if there were none.
func (r Report) incidents() string {
	var parts []string
	add := func(n int, one, many string) {
		if n > 0 {
			parts = append(parts, screen.Plural(n, one, many))
		}
	}
	add(r.Counts.Failures, "failure", "failures")
	add(r.Counts.Retries, "retry", "retries")
	add(r.Counts.Takeovers, "takeover", "takeovers")
	add(count(r.Instances, func(i Instance) bool { return i.GuestRemovedOn != "" }), "removed guest", "removed guests")
	if len(parts) == 0 {
		return ""
	}
	return "Incidents: " + strings.Join(parts, ", ") + "."
}

// elapsed formats the time from the start of the outage to t.
func (r Report) elapsed(t time.Time) string { return Seconds(t.Sub(r.origin())).String() }

// downtimeText formats an instance's downtime. In a rehearsal, an ellipsis marks one that is still growing.
func (r Report) downtimeText(i Instance) string {
	down := i.Downtime + Seconds(r.Fenced.Sub(r.origin()))
	switch {
	case i.wasDown():
		return i.downtime().String()
	case i.Stopped:
		return "stopped"
	case i.State.down():
		return down.String() + "…"
	case i.Since.IsZero():
		return "-"
	}
	return down.String()
}

// label returns an instance's state for display. JSON keeps the ambiguous "left" for compatibility.
func (i Instance) label() string {
	if i.State == Remains {
		return "stays"
	}
	if i.NewHostFailed {
		return "failed again"
	}
	return cmp.Or(verificationLabels[i.Verification.State], string(i.State))
}

// projectLabel returns the name of an instance's project, or else its ID.
func (i Instance) projectLabel() string { return cmp.Or(i.ProjectName, i.Project, unknown) }

// location returns the host on which an instance is back, or is being rebuilt.
func (i Instance) location() string {
	if n := len(i.Attempts); i.State == Rebuilding && n > 0 {
		return i.Attempts[n-1].Dest
	}
	return i.On
}

// displayName returns an instance's name, or its id, in the form that may stand in a sentence.
func (i Instance) displayName() string { return record.QuoteName(cmp.Or(i.Name, i.ID)) }

const diskRemark = "its local disk may have been replaced"

// newHostRemark returns that an instance's new host has failed, or "" if it has not.
func (i Instance) newHostRemark() string {
	if !i.NewHostFailed {
		return ""
	}
	return "its new host " + i.On + " has failed too, before it was seen to work"
}

// explanations returns Why for each of Instances, or a remark on its disk, its new host or its leftover guest. An
// instance with the same cause as an earlier one refers to that one.
func (r Report) explanations() []string {
	all := make([]string, len(r.Instances))
	first := map[string]string{} // by cause
	for n, i := range r.Instances {
		if i.DiskMayBeReplaced {
			all[n] = diskRemark
			continue
		}
		if i.Why == "" {
			all[n] = cmp.Or(i.newHostRemark(), i.leftoverRemark())
			continue
		}
		if name, seen := first[i.cause]; seen && i.cause != "" {
			all[n] = "same as " + name
			continue
		}
		all[n], first[i.cause] = i.Why, i.displayName()
	}
	return all
}
