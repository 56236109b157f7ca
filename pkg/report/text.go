package report

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/screen"
)

// Text is the report for a terminal.
func (r Report) Text(terminal screen.Terminal) string {
	var b strings.Builder
	for _, line := range []string{r.title(), r.summary(), r.troubles()} {
		if line != "" {
			b.WriteString(screen.Note(line, terminal))
		}
	}
	rows := [][]string{{"TIME", "AFTER", "WHAT"}}
	for _, e := range r.Events {
		rows = append(rows, []string{clockTime(e.Time), r.after(e.Time), e.What})
	}
	b.WriteString("\n" + screen.Grid(rows, terminal))
	if len(r.Instances) > 0 {
		rows = [][]string{{"INSTANCE", "DOWN", "TRIES", "STATE", "ON", "ID"}}
		for _, i := range r.Instances {
			rows = append(rows, []string{cmp.Or(i.Name, "-"), i.down(), fmt.Sprint(len(i.Attempts)), i.State.shown(),
				cmp.Or(i.where(), "-"), i.about()})
		}
		b.WriteString("\n" + screen.Grid(rows, terminal))
	}
	if len(r.Lacks) > 0 {
		b.WriteString("\n" + screen.Note("This report does not know:", terminal))
		for _, lack := range r.Lacks {
			b.WriteString(screen.Item(lack, terminal))
		}
	}
	return b.String()
}

// title says which evacuation the report is about.
func (r Report) title() string {
	what := r.Host
	if r.Node != "" {
		what += " (node " + r.Node + ")"
	}
	if r.Unknown {
		return what + " has been evacuated since " + r.Fenced.Format(time.RFC3339)
	}
	what += " was fenced at " + r.Fenced.Format(time.RFC3339)
	if r.Gen > 1 {
		what += fmt.Sprintf(", fencing no. %d", r.Gen)
	}
	return what
}

// summary says how many instances are back, and for how long they were down.
func (r Report) summary() string {
	c, d, from := r.Counts, r.Downtime, "the fencing"
	if r.Unknown {
		from = "the first evacuation"
	}
	text := fmt.Sprintf("Back: %d of %d instances", c.Back, c.Instances)
	switch {
	case d.Counted == 1:
		text += fmt.Sprintf(", %s after %s", d.Worst, from)
	case d.Counted > 1:
		text += fmt.Sprintf(", half of them within %s of %s, the last one (%s) after %s", d.Median, from, d.Of, d.Worst)
	}
	text += "."
	if c.NotBack > 0 {
		text += fmt.Sprintf(" Still down: %d, for %s.", c.NotBack, Seconds(r.Made.Sub(r.Fenced)))
	}
	if c.Deleted > 0 {
		text += fmt.Sprintf(" Deleted by their users: %d.", c.Deleted)
	}
	return text
}

// troubles counts what went wrong on the way.
func (r Report) troubles() string {
	c := r.Counts
	if c.Failures+c.Retries+c.Takeovers == 0 {
		return ""
	}
	return "On the way: " + strings.Join([]string{plural(c.Failures, "failure", "failures"),
		plural(c.Retries, "retry", "retries"), plural(c.Takeovers, "takeover", "takeovers")}, ", ") + "."
}

func plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// after returns how long after the fencing something was.
func (r Report) after(t time.Time) string { return Seconds(t.Sub(r.Fenced)).String() }

// down says for how long an instance was down.
func (i Instance) down() string {
	switch {
	case i.State == Deleted, i.State == Back && i.Since.IsZero():
		return "-"
	case i.State != Back:
		return i.Downtime.String() + "…"
	case i.Stopped:
		return "stopped"
	}
	return i.Downtime.String()
}

// shown is the state as people read it. JSON keeps its older word.
func (s Fate) shown() string {
	if s == Stays {
		return "stays"
	}
	return string(s)
}

// where returns the host on which an instance is back, or being rebuilt.
func (i Instance) where() string {
	if n := len(i.Attempts); i.State == Rebuilding && n > 0 {
		return i.Attempts[n-1].Dest
	}
	return i.On
}

// about returns an instance's id, and why the instance is not back.
func (i Instance) about() string {
	if i.Why == "" {
		return i.ID
	}
	return i.ID + ": " + i.Why
}
