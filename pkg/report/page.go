package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/event"
	"github.com/nova-evac/nova-evac/pkg/screen"
)

//go:embed page.html
var pageText string

var page = template.Must(template.New("page").Parse(pageText))

// HTML writes the report as one page that needs nothing else: one bar for each instance, and a
// line through all of them for each takeover, hold and fault.
func (r Report) HTML(out io.Writer) error {
	if err := page.Execute(out, r.view()); err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	return nil
}

// pageData is what the page shows.
type pageData struct {
	Title, Summary, Troubles, Made string

	Bars  []bar
	Marks []mark
	Ticks []tick
	Steps []timelineRow
	Lacks []string
}

// bar is the history of one instance.
type bar struct {
	Name, ID, Down, State, On, Why string
	Tries                          int
	Parts                          []part
}

// part is a part of a bar. At is where it begins, and Wide how wide it is, in percents.
type part struct {
	Kind     string
	At, Wide float64
	What     string
}

// mark is a line through all bars.
type mark struct {
	Kind string
	At   float64
	What string
}

// tick is a place on the axis of time.
type tick struct {
	At   float64
	Text string
}

// timelineRow is a line of the timeline.
type timelineRow struct{ Time, After, Kind, What string }

// marks are the events that are drawn through all bars.
var marks = map[event.Name]string{
	event.Claimed: "claim", Takeover: "takeover", event.Held: "hold", event.Resumed: "resume", event.Fenced: "fence",
}

// results says how attempts are drawn.
var results = map[Ending]string{Done: "rebuilding", UnderWay: "rebuilding", InVain: "failed", NoEnd: "failed"}

// outside makes a text from Nova or a user harmless for those who print or copy it.
// html/template makes it harmless in the page.
func outside(text string) string { return screen.Clean(screen.OneLine(text)) }

func (r Report) view() pageData {
	v := pageData{Title: outside(r.title()), Summary: outside(r.summary()), Troubles: r.troubles(),
		Made: r.Made.Format(time.RFC3339)}
	end := r.end()
	scale := func(t time.Time) float64 {
		return min(max(100*float64(t.Sub(r.Fenced))/float64(end.Sub(r.Fenced)), 0), 100)
	}
	between := func(kind string, from, to time.Time, what string) part {
		at := scale(from)
		return part{kind, at, scale(to) - at, outside(what)}
	}
	faults := map[string][]Entry{}
	for _, e := range r.Events {
		for _, id := range e.Instances {
			if e.Name == event.Failed {
				faults[id] = append(faults[id], e)
			}
		}
	}
	for _, i := range r.Instances {
		one := bar{Name: outside(i.Name), ID: outside(i.ID), Down: i.down(), State: i.State.shown(), On: outside(i.where()),
			Why: outside(i.Why), Tries: len(i.Attempts)}
		at, kind := r.Fenced, "waiting"
		for n, a := range i.Attempts {
			one.Parts = append(one.Parts, between(kind, at, a.Began, kind))
			to := a.Ended
			if to.IsZero() && n < len(i.Attempts)-1 {
				to = i.Attempts[n+1].Began
			} else if to.IsZero() {
				to = end
			}
			one.Parts = append(one.Parts, between(results[a.Result], a.Began, to, a.sentence()))
			at, kind = to, "retried"
		}
		switch {
		case i.State == Back && !i.Since.IsZero():
			one.Parts = append(one.Parts, between("back", i.Since, end, "back on "+i.On))
		case i.State != Back && i.State != Deleted && i.State != Rebuilding:
			one.Parts = append(one.Parts, between(kind, at, end, string(i.State)))
		}
		for _, e := range faults[i.ID] {
			one.Parts = append(one.Parts, part{Kind: "fault", At: scale(e.Time), What: outside(e.What)})
		}
		v.Bars = append(v.Bars, one)
	}
	for _, e := range r.Events {
		v.Steps = append(v.Steps, timelineRow{clockTime(e.Time), r.after(e.Time), string(e.Name), outside(e.What)})
		if kind := marks[e.Name]; kind != "" {
			v.Marks = append(v.Marks, mark{kind, scale(e.Time), outside(fmt.Sprintf("%s: %s", r.after(e.Time), e.What))})
		}
	}
	// Claims are drawn first. They follow at once on most other events, and would cover their marks.
	slices.SortStableFunc(v.Marks, func(a, b mark) int { return claimsFirst(a) - claimsFirst(b) })
	for at, step := time.Duration(0), tickStep(end.Sub(r.Fenced)); at < end.Sub(r.Fenced); at += step {
		v.Ticks = append(v.Ticks, tick{scale(r.Fenced.Add(at)), Seconds(at).String()})
	}
	for _, l := range r.Lacks {
		v.Lacks = append(v.Lacks, outside(l))
	}
	return v
}

func claimsFirst(m mark) int {
	if m.Kind == marks[event.Claimed] {
		return 0
	}
	return 1
}

// tickStep returns a round time between two ticks, for an axis of the given length.
func tickStep(all time.Duration) time.Duration {
	const most = 6 // more have no room on a small screen
	for _, step := range []time.Duration{1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 43200} {
		if all <= most*step*time.Second {
			return step * time.Second
		}
	}
	return (all / most).Truncate(24*time.Hour) + 24*time.Hour
}

// end returns where the axis of time ends.
func (r Report) end() time.Time {
	end := r.Over
	if end.IsZero() {
		end = r.Made
	}
	for _, e := range r.Events {
		if e.Name != event.Gone && e.Name != event.Returning && e.Time.After(end) && r.Over.IsZero() {
			end = e.Time
		}
	}
	least := r.Fenced.Add(time.Second)
	if end.Before(least) {
		return least
	}
	return end.Add(end.Sub(r.Fenced) / 50)
}

// sentence describes an attempt.
func (a Evacuation) sentence() string {
	what := string(a.Result)
	if a.Dest != "" {
		what = "on " + a.Dest + ": " + what
	}
	if a.Why != "" {
		what += ", " + a.Why
	}
	if a.Request != "" {
		what += " (" + a.Request + ")"
	}
	return what
}
