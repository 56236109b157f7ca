package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Viewer holds the settings and circumstances with which a status is rendered.
type Viewer struct {
	screen.Terminal
	Now time.Time
	// Instances is true if the hosts' instances were requested.
	Instances bool
	// NoQuorum is true if the queried partition of the cluster has no quorum.
	NoQuorum bool
	// Starting is true if it has none because it is starting.
	Starting bool
	// NoSupervisor is true if no supervisor responded.
	NoSupervisor bool
	// Unsupervised is true if no supervisor runs in the whole cluster, or for the records file.
	Unsupervised bool
	// Degraded is true if the queried supervisor cannot evacuate or, if none responded, no other one can.
	Degraded bool
	// Census accounts for the hosts without an entry. It is nil if only the records are known.
	Census *Census
	// Unread and Warnings are as in Snapshot.
	Unread   Unread
	Warnings Warnings
}

// column is one of the table's columns.
type column struct {
	title string
	cell  func(h Host, v Viewer) screen.Cell
}

func plain(text string) screen.Cell { return screen.Cell{Text: text} }

// columns are all columns but DETAILS.
var columns = []column{
	{"HOST", func(h Host, _ Viewer) screen.Cell {
		return screen.Cell{Text: screen.OneLine(h.Host), Style: screen.Bold}
	}},
	{"PHASE", func(h Host, v Viewer) screen.Cell { return screen.Cell{Text: v.phase(h), Style: phaseStyle(h)} }},
	{"GEN", func(h Host, _ Viewer) screen.Cell { return plain(fmt.Sprint(h.Gen)) }},
	{"OWNER", func(h Host, _ Viewer) screen.Cell { return plain(cmp.Or(screen.OneLine(h.Owner), "-")) }},
	{"POWER", func(h Host, _ Viewer) screen.Cell { return plain(cmp.Or(screen.OneLine(h.Power), "-")) }},
	{"DONE", func(h Host, _ Viewer) screen.Cell { return plain(done(h)) }},
	{"FAILED", func(h Host, _ Viewer) screen.Cell { return count(h.Failed, screen.Red) }},
	{"STAY", func(h Host, _ Viewer) screen.Cell { return count(h.Skipped, screen.Yellow) }},
	{"SINCE", func(h Host, v Viewer) screen.Cell { return plain(ago(v.Now, h.Since)) }},
	{"UPDATED", func(h Host, v Viewer) screen.Cell { return plain(ago(v.Now, h.Updated)) }},
}

// forScripts are the columns that no decision of an operator needs. A terminal has none of them.
var forScripts = []string{"GEN", "OWNER", "UPDATED"}

// dropped is the order in which columns are dropped on a narrow terminal. Their values move below the row.
var dropped = []string{"SINCE", "POWER", "STAY", "FAILED"}

// columns returns those whose values the viewer gets.
func (v Viewer) columns() []column {
	return lists.Without(columns, func(c column) bool {
		return v.Width > 0 && slices.Contains(forScripts, c.title)
	})
}

func phase(h Host) string { return screen.OneLine(string(h.Phase)) }

// phase returns the host's label. Without a terminal it is one word, so that scripts can count the columns.
func (v Viewer) phase(h Host) string {
	if v.Width == 0 {
		return strings.TrimPrefix(h.label(), "in ")
	}
	return h.label()
}

func phaseStyle(h Host) screen.Style {
	switch h.Phase {
	case record.Evacuating, record.Returning, Verifying, Draining:
		return screen.Cyan
	case record.Evacuated:
		if h.Skipped > 0 {
			return screen.Yellow
		}
		return screen.Green
	case record.Fenced, Held, Disarmed, Asked, Unprotected:
		return screen.Yellow
	}
	return screen.Red
}

// done formats the moved and total instances, or a dash until they are counted.
func done(h Host) string {
	if h.Total == 0 && h.Phase != record.Evacuated && h.Phase != record.Returning {
		return "-"
	}
	return fmt.Sprintf("%d/%d", h.Done, h.Total)
}

// count returns a cell for n, in style s unless n is zero.
func count(n int, s screen.Style) screen.Cell {
	if n == 0 {
		s = screen.Plain
	}
	return screen.Cell{Text: fmt.Sprint(n), Style: s}
}

// ago formats the time since t in whole seconds, or a dash if t is zero.
func ago(now, t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return max(now.Sub(t).Round(time.Second), 0).String() + " ago"
}

// Table renders the summary and one row per host. Values that do not fit go below the row. Without a terminal, each
// host takes one line, for scripts and grep.
func Table(hosts []Host, view Viewer) string {
	summary := Summary(hosts, Pace{}, view)
	if len(hosts) == 0 {
		return screen.Note(summary, view.Terminal)
	}
	var b strings.Builder
	b.WriteString(screen.Heading(summary, view.Terminal) + "\n")
	shown, widths := fit(hosts, view)
	var titles []screen.Cell
	for _, c := range shown {
		titles = append(titles, screen.Cell{Text: c.title, Style: screen.Bold})
	}
	oneLine := view.Width == 0
	if oneLine {
		widths = append(widths, 0)
		titles = append(titles, screen.Cell{Text: "DETAILS", Style: screen.Bold})
	}
	if oneLine || len(shown) > 1 {
		b.WriteString(view.Row(titles, widths))
	}
	for _, h := range withoutRepetitions(urgentFirst(hosts, view.Now)) {
		var cells []screen.Cell
		for _, c := range shown {
			cells = append(cells, c.cell(h, view))
		}
		if text := h.WaitingFor; oneLine {
			if h.overdue(view.Now) > 0 {
				text = h.textAt(view.Now)
			}
			text = screen.OneLine(record.DisplayText(text))
			own := record.Lines(cmp.Or(text, h.activity()))
			text = record.Steps(slices.Concat(own, h.bmcLines(), record.Lines(h.Unstable), h.maintenanceLines())...)
			cells = append(cells, screen.Cell{Text: cmp.Or(text, "-"), Style: adviceStyle(h)})
		}
		b.WriteString(view.Row(cells, widths))
		b.WriteString(screen.Indented(rest(h, shown, view), screen.Plain, view.Terminal))
		own := instances(h, view)
		if !oneLine {
			own = advice(h, view) + own
		}
		b.WriteString(withArrivalsOf(h, own, view))
	}
	return b.String()
}

// fit chooses the columns that fit into the terminal, and their widths.
func fit(hosts []Host, view Viewer) (shown []column, widths []int) {
	shown = view.columns()
	for n := 0; ; n++ {
		widths = widths[:0]
		total := -screen.Gap
		for _, c := range shown {
			width := screen.Width(c.title)
			for _, h := range hosts {
				width = max(width, min(screen.Width(c.cell(h, view).Text), screen.Widest))
			}
			if view.Width > 0 {
				width = min(width, view.Width)
			}
			widths = append(widths, width)
			total += width + screen.Gap
		}
		switch {
		case view.Width == 0 || total <= view.Width || len(shown) == 1:
			return shown, widths
		case n == len(dropped):
			shown = shown[:1] // not even the phase fits beside the name
		default:
			shown = slices.DeleteFunc(shown, func(c column) bool { return c.title == dropped[n] })
		}
	}
}

// rest formats the values of the columns that are not shown.
func rest(h Host, shown []column, view Viewer) string {
	var parts []string
	for _, c := range view.columns() {
		text := c.cell(h, view).Text
		isShown := slices.ContainsFunc(shown, func(s column) bool { return s.title == c.title })
		if !isShown && text != "-" && text != "0" {
			parts = append(parts, strings.ToLower(c.title)+" "+text)
		}
	}
	return strings.Join(parts, ", ")
}
