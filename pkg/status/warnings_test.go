package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// evacuate adds a failure of a host, so long ago, from which some instances were evacuated.
func (p *Past) evacuate(host string, ago time.Duration, instances ...string) {
	if p.Failures == nil {
		p.Failures = Failures{}
	}
	p.Failures[host] = append(p.Failures[host], now.Add(-ago))
	for _, id := range instances {
		p.Evacuations = append(p.Evacuations,
			nova.Migration{Instance: id, Source: host, Status: nova.StatusCompleted, Created: now.Add(-ago)})
	}
}

func TestAFailureHasItsOwnTimeAndInstances(t *testing.T) {
	p := Past{Seen: map[string]time.Time{
		"held": now.Add(-3 * time.Hour), "waited": now.Add(-time.Minute), "missed": now.Add(-9*time.Hour - time.Second),
	}}
	p.evacuate("held", 2*time.Hour, "a", "b", "b")
	p.evacuate("waited", 10*time.Minute, "c")
	p.evacuate("missed", 9*time.Hour, "d", "e")
	p.evacuate("missed", 4*time.Hour, "f")
	p.evacuate("old", 25*time.Hour, "g")
	var got []string
	for _, f := range p.Warnings(now, time.Minute).Failed {
		got = append(got, fmt.Sprint(f.Host, " ", now.Sub(f.At), " ", f.Evacuated))
	}
	if want := []string{"waited 1m0s 0", "held 3h0m0s 2", "missed 4h0m0s 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestThreeHostsAreASeriesThatNamesWhatWasOnEach(t *testing.T) {
	var p Past
	p.evacuate("c1", 61*time.Minute, "early", "poison")
	p.evacuate("c2", 30*time.Minute, "early", "poison")
	p.evacuate("c3", 20*time.Minute, "early", "poison", "bystander")
	if got := p.Warnings(now, time.Hour).Series; len(got.Hosts) > 0 {
		t.Errorf("two failures within the hour: got the series %+v, want none", got)
	}
	p.evacuate("c4", 10*time.Minute, "poison", "bystander")
	for within, want := range map[time.Duration]string{
		time.Hour:     "3 hosts have failed within 1h: c2, c3, c4. .* poison (on each of them).",
		2 * time.Hour: "4 hosts have failed within 2h: c1, c2, c3, c4. .* poison (on each of them), early (on 3 of them).",
	} {
		begin, end, _ := strings.Cut(want, " .*")
		if got := p.Warnings(now, within).Series.Problem(); !strings.HasPrefix(got, begin) || !strings.Contains(got, ":"+end) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWarningsShowInStatusAndLeaveTheHostsProtected(t *testing.T) {
	const quiet = " No compute host is down or being evacuated. 2 of 2 hosts are protected."
	for name, c := range map[string]struct {
		warnings       Warnings
		headline, note string
	}{
		"a failed host": {Warnings{Failed: []Failure{{Host: "compute-2", At: now, Evacuated: 8}}}, "Nothing to do." + quiet,
			"Failed in the last 24 hours: compute-2 at " + now.UTC().Format("15:04") + " UTC (8 instances evacuated)."},
		"a boot": {Warnings{Failed: []Failure{{Host: "compute-2", At: now, HasBooted: true}}}, "Nothing to do." + quiet,
			"nova-evac report compute-2"},
		"a cold start":          {Warnings{Failed: []Failure{{Host: "*", At: now}}}, "Nothing to do." + quiet, "the whole cluster (a cold"},
		"a dead controller":     {Warnings{DeadControllers: []string{"ctl3"}}, "WARNING for ctl3." + quiet, "still down: ctl3."},
		"an offline controller": {Warnings{OfflineControllers: []string{"ctl3"}}, "Nothing to do." + quiet, "offline: ctl3."},
		"a series": {Warnings{Series: Series{Hosts: []string{"a", "b", "c"}, Within: time.Hour}},
			"WARNING. 3 hosts have failed recently." + quiet, "power_on=never"},
		"a host outside": {Warnings{Outside: []string{"compute-4"}}, "WARNING for compute-4. 2 of 3 hosts are protected.",
			"ignore_outside_hosts"},
	} {
		page := pageOf(2)
		page.Snapshot = Build(Sources{Census: page.Census, Warnings: c.warnings})
		if got := page.Headline(now); got != c.headline {
			t.Errorf("%s: got the headline %q, want %q", name, got, c.headline)
		}
		view := page.Viewer(now)
		view.Terminal = screen.Terminal{Width: 300}
		for channel, text := range map[string]string{
			"status": Notes(nil, view), "the live view": new(Live).Picture(view),
			"the page": strings.Join(textsOf(render(t, page), `(?s)<section class="note(.*?)</section>`), " "),
		} {
			if !strings.Contains(text, c.note) {
				t.Errorf("%s: %s lacks %q: %s", name, channel, c.note, text)
			}
		}
		if len(page.Hosts) > 0 || !page.Protection().IsComplete() {
			t.Errorf("%s: got the entries %+v and %+v, want none, and all protected", name, page.Hosts, page.Protection())
		}
	}
}

func TestAFailureIsNotRepeatedBelowItsRecord(t *testing.T) {
	view := Viewer{Warnings: Warnings{Failed: []Failure{{Host: "compute-1", At: now}}}}
	if got := Notes([]Host{evacuating("compute-1")}, view); got != "" {
		t.Errorf("got %q, want nothing", got)
	}
}

func TestNothingToDoNeedsEverySource(t *testing.T) {
	moving := []Host{evacuating("compute-1")}
	for source, name := range sourceNames {
		for _, page := range []Page{pageOf(2), pageOf(2, moving...), {Now: now}} {
			page.Unread = Unread{source}
			got := page.Headline(now)
			if !strings.HasPrefix(got, notKnown) || !strings.Contains(got, name) || strings.Contains(got, "No compute host") {
				t.Errorf("%s is unread: got the headline %q", source, got)
			}
			if page.tone() == good {
				t.Errorf("%s is unread: the page is green", source)
			}
		}
	}
	for _, source := range SupervisorSources {
		if sourceNames[source] == "" {
			t.Errorf("%s has no name", source)
		}
	}
}

func TestNoHostIsCalledProtectedBeforeItsDisksAreJudged(t *testing.T) {
	page := pageOf(2)
	page.Unread = Unread{SourceDisks}
	if text := page.Headline(now) + render(t, page); strings.Contains(strings.ToLower(text), "protected") {
		t.Errorf("got %s", text)
	}
}

func TestAWarningAndAVerificationDoNotHideEachOther(t *testing.T) {
	broken := Arrivals{NeedsLook: 1, Certain: 1}
	noMonitor := Host{Host: "c1", Phase: Unprotected, Cause: NoMonitor, Urgency: record.Deferred}
	for _, listed := range []Host{
		{Host: "c1", Phase: Verifying, Arrivals: broken},
		{Host: "c1.example.org", Phase: Verifying, Arrivals: broken},
		{Host: "c1", Phase: Unprotected, Cause: LocalDisksNotChosen, Arrivals: broken},
	} {
		got := Build(Sources{Known: WithUnprotected([]Host{listed}, []Host{noMonitor}), KnownHasRecords: true}).Hosts
		hasWarning := slices.ContainsFunc(got, func(h Host) bool { return h.Cause == NoMonitor })
		hasFinding := slices.ContainsFunc(got, func(h Host) bool { return h.Arrivals.NeedsOperator() })
		if !hasWarning || !hasFinding {
			t.Errorf("%s, %s: got %+v, want the warning and the finding", listed.Host, listed.Phase, got)
		}
	}
}
