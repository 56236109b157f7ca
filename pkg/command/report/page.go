package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

//go:embed page.html
var pageText string

var page = template.Must(template.New("page").Funcs(screen.PageFuncs).Parse(pageText))

// HTML writes the report as a self-contained page: a bar for each instance, and a vertical line for each takeover and
// hold.
func (r Report) HTML(out io.Writer) error {
	if err := page.Execute(out, r.view()); err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	return nil
}

//go:embed period.html
var periodText string

var periodPage = template.Must(template.New("period").Parse(periodText))

// HTML writes the period as a self-contained page with the tables of Text.
func (p Period) HTML(out io.Writer) error {
	tables, gaps := p.tables(), p.AllGaps()
	for _, t := range tables {
		for _, row := range t.Rows {
			sanitizeAll(row)
		}
	}
	err := periodPage.Execute(out, map[string]any{"Style": screen.PageStyle, "Title": sanitize(p.title()),
		"Tables": tables, "Legend": downtimeLegend + " " + sumLegend, "Gaps": sanitizeAll(gaps)})
	if err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	return nil
}

// sanitizeAll modifies texts, and returns them.
func sanitizeAll(texts []string) []string {
	for n, text := range texts {
		texts[n] = sanitize(text)
	}
	return texts
}

// pageData is the input of page.html.
type pageData struct {
	Style template.CSS

	Title, Summary, Downtime, Incidents, Generated string
	// Verified is true if the legend needs the colours of verifications and interruptions.
	Verified bool
	// Origin names the zero of the time axis.
	Origin string

	Findings []finding
	// BMCRows has no header.
	BMCSummary string
	BMCRows    [][]string
	// Interruptions is a table with a header. Notes explain the downtimes.
	Interruptions [][]string
	Notes         []string

	Bars  []bar
	Marks []mark
	Ticks []tick
	Steps []timelineRow
	Gaps  []string
}

// bar is the history of one instance.
type bar struct {
	Name, ID, Project, Down, State, On, Why string
	Tries                                   int
	Parts                                   []part
}

// part is a segment of a bar. At and Width are percentages of the time axis.
type part struct {
	Kind      string
	At, Width float64
	What      string
}

// mark is a line through all bars.
type mark struct {
	Kind string
	At   float64
	What string
}

// tick is a label on the time axis.
type tick struct {
	At   float64
	Text string
}

// timelineRow is a line of the timeline.
type timelineRow struct{ Time, After, Kind, What string }

// markClasses has the CSS class of each event that is drawn as a mark.
var markClasses = map[event.Name]string{
	event.Claimed: "claim", Takeover: "takeover", event.Held: "hold", event.Resumed: "resume", event.Fenced: "fence",
}

// attemptClasses has the CSS class of each result.
var attemptClasses = map[AttemptResult]string{
	AttemptSucceeded: "rebuilding", AttemptInProgress: "rebuilding", AttemptFailed: "failed", AttemptNoResult: "failed",
}

// arrivalClasses has the CSS class of an evacuated instance by its verification, which a rehearsal lacks.
var arrivalClasses = map[verify.State]string{
	"": "back", verify.Working: "back", verify.NeedsLook: "finding",
	verify.Starting: "unverified", verify.Unverified: "unverified", verify.Exempt: "unverified",
}

// arrivalClass returns the CSS class of a started instance.
func (i Instance) arrivalClass() string {
	if i.NewHostFailed {
		return arrivalClasses[verify.Unverified]
	}
	if o := i.Interruption; i.State == Returned && !o.IsZero() && o.Ended.IsZero() {
		return arrivalClasses[verify.Unverified]
	}
	return arrivalClasses[i.Verification.State]
}

// sanitize removes control characters from the text of Nova or of a user, so that it is safe to print or copy.
// html/template escapes it for the page.
func sanitize(text string) string { return screen.Clean(screen.OneLine(text)) }

func (r Report) view() pageData {
	v := pageData{Title: sanitize(r.title()), Summary: sanitize(r.summary()), Incidents: r.incidents(),
		Downtime: sanitize(r.interruptionSummary()), Verified: r.hasVerification, Findings: r.findingTexts(),
		Interruptions: r.interruptionRows(), Notes: r.interruptionNotes(), Generated: r.Generated.Format(time.RFC3339),
		BMCSummary: sanitize(r.bmcSummary()), BMCRows: r.bmcRows(), Style: screen.PageStyle}
	for _, row := range v.Interruptions {
		row[0] = sanitize(row[0])
	}
	if len(v.Interruptions) > 0 {
		for n, heading := range v.Interruptions[0] { // only the terminal has them in capitals
			v.Interruptions[0][n] = heading[:1] + strings.ToLower(heading[1:])
		}
	}
	origin, end := r.origin(), r.end()
	v.Origin = startLabels[r.start.from]
	if origin.Equal(r.Fenced) && !r.FencedUnknown {
		v.Origin = startLabels[FromFencing]
	}
	scale := func(t time.Time) float64 {
		return min(max(100*float64(t.Sub(origin))/float64(end.Sub(origin)), 0), 100)
	}
	between := func(kind string, from, to time.Time, what string) part {
		at := scale(from)
		return part{kind, at, scale(to) - at, sanitize(what)}
	}
	faults := map[string][]TimelineEntry{}
	for _, e := range r.Events {
		for _, id := range e.Instances {
			if e.Name == event.Failed {
				faults[id] = append(faults[id], e)
			}
		}
	}
	for n, why := range r.explanations() {
		i := r.Instances[n]
		one := bar{
			Name:    sanitize(i.Name),
			ID:      sanitize(i.ID),
			Project: sanitize(i.projectLabel()),
			Down:    r.downtimeText(i),
			State:   i.label(),
			On:      sanitize(i.location()),
			Why:     sanitize(why),
			Tries:   len(i.Attempts),
		}
		switch {
		case !r.Failure.IsZero():
			one.Parts = append(one.Parts, between("detection", origin, r.detected(), "detection"),
				between("fencing", r.detected(), r.Fenced, "fencing"))
		case origin.Before(r.Fenced):
			one.Parts = append(one.Parts, between("fencing", origin, r.Fenced, "fencing"))
		}
		at, kind := r.Fenced, "waiting"
		for n, a := range i.Attempts {
			one.Parts = append(one.Parts, between(kind, at, a.Began, kind))
			to := a.Ended
			if to.IsZero() && n < len(i.Attempts)-1 {
				to = i.Attempts[n+1].Began
			} else if to.IsZero() {
				to = r.periodEnd()
			}
			one.Parts = append(one.Parts, between(attemptClasses[a.Result], a.Began, to, a.describe()))
			at, kind = to, "retried"
		}
		switch {
		case i.State == Returned && !i.Since.IsZero():
			one.Parts = append(one.Parts, between(kind, at, i.Since, kind))
		case i.State.down() && i.State != Rebuilding:
			one.Parts = append(one.Parts, between(kind, at, r.periodEnd(), string(i.State)))
		}
		if i.Interruption.Boot != nil {
			one.Parts = append(one.Parts, between("boot", i.Since, i.firstWrite(), "boot"))
		}
		if i.Interruption.Repair != nil {
			one.Parts = append(one.Parts, between("finding", i.firstWrite(), i.repaired(), "broken until its repair"))
		}
		if !i.Since.IsZero() {
			one.Parts = append(one.Parts, between(i.arrivalClass(), i.repaired(), end, one.State+" on "+i.On))
		}
		for _, e := range faults[i.ID] {
			one.Parts = append(one.Parts, part{Kind: "fault", At: scale(e.Time), What: sanitize(e.What)})
		}
		v.Bars = append(v.Bars, one)
	}
	for _, e := range r.Events {
		v.Steps = append(v.Steps, timelineRow{clockTime(e.Time), r.elapsed(e.Time), string(e.Name), sanitize(e.What)})
		if kind := markClasses[e.Name]; kind != "" {
			v.Marks = append(v.Marks, mark{kind, scale(e.Time), sanitize(fmt.Sprintf("%s: %s", r.elapsed(e.Time), e.What))})
		}
	}
	// Draw claims first: a claim immediately follows most other events, and would cover their marks.
	slices.SortStableFunc(v.Marks, func(a, b mark) int { return claimsFirst(a) - claimsFirst(b) })
	lastTick := end.Sub(origin) / 100 * 93 // the label of a later one would leave a phone's screen
	for at, step := time.Duration(0), tickStep(end.Sub(origin)); at <= lastTick; at += step {
		v.Ticks = append(v.Ticks, tick{scale(origin.Add(at)), Seconds(at).String()})
	}
	for _, l := range r.Gaps {
		v.Gaps = append(v.Gaps, sanitize(l))
	}
	return v
}

func claimsFirst(m mark) int {
	if m.Kind == markClasses[event.Claimed] {
		return 0
	}
	return 1
}

// tickStep returns a round time between two ticks, for an axis of the given length.
func tickStep(all time.Duration) time.Duration {
	const maxTicks = 6 // more have no room on a small screen
	for _, step := range []time.Duration{1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 21600, 43200} {
		if all <= maxTicks*step*time.Second {
			return step * time.Second
		}
	}
	return (all / maxTicks).Truncate(24*time.Hour) + 24*time.Hour
}

// end returns where the time axis ends.
func (r Report) end() time.Time {
	end := r.Completed
	if end.IsZero() {
		end = r.periodEnd()
	}
	for _, e := range r.Events {
		if e.Name != event.RecordDeleted && e.Name != event.Returning && e.Time.After(end) && r.Completed.IsZero() {
			end = e.Time
		}
	}
	for _, i := range r.Instances {
		end = timing.Later(end, i.repaired())
	}
	minEnd := r.Fenced.Add(time.Second)
	if end.Before(minEnd) {
		return minEnd
	}
	return end.Add(end.Sub(r.origin()) / 12) // room for the state in which the last bar ends
}

// describe returns an attempt's tooltip.
func (a Attempt) describe() string {
	what := string(a.Result)
	if a.Dest != "" {
		what = "on " + a.Dest + ": " + what
	}
	if a.Why != "" {
		what += ", " + record.Foreign(a.Why)
	}
	if a.Request != "" {
		what += " (" + a.Request + ")"
	}
	return what
}
