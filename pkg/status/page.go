package status

import (
	"cmp"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

var (
	//go:embed page.html
	pageText string
	//go:embed page.js
	pageScript string

	pageTemplate = template.Must(template.New("page").Funcs(screen.PageFuncs).Parse(pageText))
)

// Page is the status page of one supervisor.
type Page struct {
	Snapshot
	Node string
	Now  time.Time
	// Stuck is the supervisor's error if its main loop does not run.
	Stuck error
	// Degraded is why the running supervisor cannot evacuate, or "".
	Degraded string
}

// PagePolicy returns the page's Content-Security-Policy. The page may run only its own script, and fetch only itself.
func PagePolicy() string {
	hash := sha256.Sum256([]byte(pageScript))
	return "default-src 'none'; style-src 'unsafe-inline'; connect-src 'self'; script-src 'sha256-" +
		base64.StdEncoding.EncodeToString(hash[:]) + "'"
}

// HTML writes the page: the headline, a card for each host that has an entry, and the names of all hosts.
func (p Page) HTML(out io.Writer) error {
	if err := pageTemplate.Execute(out, p.data()); err != nil {
		return fmt.Errorf("write the status page: %w", err)
	}
	return nil
}

// tone is a CSS class that colours an element by its urgency.
type tone string

const (
	urgent  tone = "urgent"
	warning tone = "warning"
	busy    tone = "busy"
	neutral tone = "neutral"
	good    tone = "good"
)

// compareTones sorts the most urgent first.
func compareTones(a, b tone) int {
	order := []tone{urgent, warning, busy, neutral, good}
	return cmp.Compare(slices.Index(order, a), slices.Index(order, b))
}

// pageData is the input of page.html.
type pageData struct {
	Style             template.CSS
	Script            template.JS
	Title, Node, Time string
	// Problems are those of the supervisor itself.
	Problems []banner
	Headline banner
	Tone     tone
	// Warnings come before the cards, of which there may be many, and Notes after them.
	Warnings, Notes []note
	Cards           []card

	HasCensus bool
	// IsCounted is false while it is unknown how many hosts are protected.
	IsCounted        bool
	Protected, Total int
	Groups           []hostGroup
	// Storages say which hosts share their disks.
	Storages []string
}

// banner is a text whose first sentence is a heading.
type banner struct{ Lead, Rest string }

// bannerOf splits a headline after its first sentence. A bare "WARNING." says nothing, so it keeps the next one.
func bannerOf(headline string) banner {
	const bare = "WARNING. "
	text, isBare := strings.CutPrefix(headline, bare)
	b := banner{Lead: text}
	if lead, rest, found := strings.Cut(text, ". "); found {
		b = banner{lead + ".", rest}
	}
	if isBare {
		b.Lead = bare + b.Lead
	}
	return b
}

// note is a warning or a remark that belongs to no entry.
type note struct {
	Tone  tone
	Lines []string
}

// card is a host's entry.
type card struct {
	Name, Anchor, Phase string
	Tone                tone
	// Verdict puts Tone into words.
	Verdict string
	// Hosts are those that share the card, if there are several.
	Hosts           []hostLink
	Bar             []segment
	Progress, Facts string
	// The card shows Advice, Findings, Hints and Rest, in this order.
	Advice, Hints, Rest []string
	Findings            []findingCard
}

// segment is a part of a progress bar.
type segment struct {
	Kind    string
	Percent float64
}

// findingCard is an evacuated instance that needs a look.
type findingCard struct {
	Tone     tone
	Headline string
	Advice   []string
}

func (p Page) data() pageData {
	d := pageData{
		Style: screen.PageStyle, Script: template.JS(pageScript), Node: screen.OneLine(p.Node),
		Time: p.Now.UTC().Format("2006-01-02 15:04:05 UTC"), Tone: p.tone(), HasCensus: p.Census != nil,
		IsCounted: !p.Unread.mayHideUnprotected(),
	}
	view := p.Viewer(p.Now)
	view.Degraded = p.hasFault()
	d.Headline = bannerOf(Summary(p.Hosts, p.Pace, view))
	if p.Stuck != nil {
		d.Problems = append(d.Problems, banner{"This page may be out of date.", capitalized(p.Stuck.Error())})
	}
	if p.Degraded != "" {
		d.Problems = append(d.Problems,
			banner{"The supervisor is running, but cannot evacuate, or soon will not.", p.Degraded})
	}
	d.Title = strings.TrimSuffix(append(d.Problems, d.Headline)[0].Lead, ".")

	hosts := slices.Clone(p.Hosts)
	slices.SortStableFunc(hosts, func(a, b Host) int {
		return cmp.Or(compareTones(a.tone(p.Now), b.tone(p.Now)), hostname.Compare(a.Host, b.Host))
	})
	d.Cards, hosts = sharedHolds(hosts, p.Now)
	for _, h := range withoutRepetitions(hosts) {
		d.Cards = append(d.Cards, h.card(p.Pace, p.Now))
	}
	slices.SortStableFunc(d.Cards, func(a, b card) int { return compareTones(a.Tone, b.Tone) })
	for _, w := range p.Warnings.Open() {
		d.Warnings = append(d.Warnings, note{warning, record.Lines(w.Text)})
	}
	for _, text := range p.Warnings.remarks(p.Hosts) {
		d.Notes = append(d.Notes, note{neutral, record.Lines(text)})
	}
	if p.Census != nil {
		d.Groups, d.Storages = p.hostGroups(), p.Census.storageLines(p.Census.Hosts)
	}
	for _, g := range d.Groups {
		d.Total += len(g.Hosts)
		if g.Tone == good {
			d.Protected += len(g.Hosts)
		}
	}
	return d
}

// hasFault reports whether the supervisor cannot be relied on to evacuate.
func (p Page) hasFault() bool { return p.Stuck != nil || p.Degraded != "" }

// tone returns the colour of the headline. It is good only if nothing speaks against that.
func (p Page) tone() tone {
	tones := []tone{good}
	for _, h := range p.Hosts {
		tones = append(tones, h.tone(p.Now))
	}
	if p.NoQuorum {
		tones = append(tones, urgent)
	}
	if p.hasFault() || len(p.Warnings.Open()) > 0 {
		tones = append(tones, warning)
	}
	noneProtected := p.Census != nil && p.Census.Protected == 0
	if !p.Census.isComplete() || noneProtected || len(p.Unread) > 0 {
		tones = append(tones, neutral)
	}
	return slices.MinFunc(tones, compareTones)
}

// tone returns the colour of a host. It follows the urgency, not the phase.
func (h Host) tone(now time.Time) tone {
	switch {
	case h.NeedsOperator(now):
		return urgent
	case h.Phase == Unprotected, h.UrgencyAt(now) == record.Deferred, h.Arrivals.needCheck():
		return warning
	}
	return busy
}

// verdict says whether an operator has to act for a host.
func (h Host) verdict(now time.Time) string {
	switch {
	case h.NeedsOperator(now):
		return "You have to act"
	case h.Arrivals.needCheck():
		return "Check the instances"
	case h.Phase == Unprotected:
		return "Warning"
	case h.UrgencyAt(now) == record.Deferred:
		return "Waiting, as configured"
	}
	return "No action needed"
}

func (h Host) card(pace Pace, now time.Time) card {
	c := card{
		Name: h.displayName(), Anchor: anchor(h.Host), Phase: h.label(), Tone: h.tone(now), Verdict: h.verdict(now),
		Facts:  capitalized(strings.Join(circumstances(h, now), ", ")),
		Advice: h.displayLines(now),
	}
	progress := pace.progress(h, now)
	switch {
	case h.Total == 0:
	case h.Phase == Unfenced, h.Phase == Unprotected:
		progress = []string{instancesOf(h.Total)}
	default:
		share := func(n int) float64 { return float64(1000*n/h.Total) / 10 }
		c.Bar = []segment{{"done", share(h.Done)}, {"failed", share(h.Failed)}, {"skipped", share(h.Skipped)}}
		progress = slices.Insert(progress, 0, fmt.Sprintf("%d of %d evacuated", h.Done, h.Total))
	}
	c.Progress = strings.Join(progress, ", ")
	if h.pagesOnlyForArrivals(now) {
		c.Advice, c.Rest = nil, c.Advice
	}
	if !h.Arrivals.IsZero() {
		c.Advice = append(c.Advice, h.Arrivals.String())
		c.Advice = append(c.Advice, h.diskLines(false)...)
	}
	if h.Arrivals.NoneHasWritten {
		c.Advice = append(c.Advice, noneHasWritten)
	}
	for _, f := range h.Arrivals.examples() {
		shown := findingCard{warning, f.headline(), append([]string{f.LikelyCause}, f.Commands...)}
		if f.Certain {
			shown.Tone = urgent
		}
		c.Findings = append(c.Findings, shown)
	}
	c.Hints = h.findingHints(len(c.Findings))
	return c
}

// anchor returns the ID of a host's card.
func anchor(host string) string { return "host-" + screen.OneLine(host) }

// capitalized returns a text of ours with a capital first letter.
func capitalized(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
