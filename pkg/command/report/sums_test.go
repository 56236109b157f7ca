package report

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// downFor returns an instance that has failed between the first two seconds, and has come back between the others. A
// last second of 0 is unknown.
func downFor(id string, began, downFrom, downUntil, ended int) Instance {
	o := Interruption{From: FromFailure, To: ToWorking, Began: after(began), DownFrom: after(downFrom),
		DownUntil: after(downUntil), Min: Seconds(time.Duration(downUntil-downFrom-1) * time.Second)}
	if ended != 0 {
		o.Ended, o.Complete, o.Max = after(ended), true, Seconds(time.Duration(ended-began+1)*time.Second)
	}
	return Instance{ID: id, Name: id, Project: "shop", State: Back, Interruption: o}
}

func TestSumCountsEachSecondOnce(t *testing.T) {
	locked := downFor("b", 100, 110, 120, 0)
	locked.Interruption.NeverWorked = true
	for _, c := range []struct {
		name    string
		outages [][]Instance
		want    string // the outages, the instances, the stopped ones, the longest, and the sum
	}{
		{"two instances", [][]Instance{{downFor("a", 100, 110, 200, 210), downFor("b", 100, 110, 300, 310)}},
			"1 2 0 189–211 s 278–322 s"},
		{"one instance twice", [][]Instance{{downFor("a", 100, 110, 200, 210)}, {downFor("a", 300, 310, 400, 410)}},
			"2 1 0 89–111 s 178–222 s"},
		{"its new host fails too", [][]Instance{{downFor("a", 100, 110, 400, 410)}, {downFor("a", 150, 160, 400, 410)}},
			"2 1 0 289–311 s 289–312 s"},
		{"it began before the period", [][]Instance{{downFor("a", -100, -90, 50, 60)}}, "1 1 0 139–161 s 49–61 s"},
		{"it ends after the period", [][]Instance{{downFor("a", 900, 910, 1200, 1210)}}, "1 1 0 289–311 s 89–101 s"},
		{"only its host was off in the period", [][]Instance{{downFor("a", -100, -90, -50, -40)}}, "0 0 0 0–0 s 0–0 s"},
		{"a stopped instance", [][]Instance{{downFor("a", 100, 110, 200, 210), {ID: "b", Stopped: true}}},
			"1 1 1 89–111 s 89–111 s"},
		{"a guest that never worked", [][]Instance{{locked}}, "1 1 0 unknown unknown"},
		{"a deleted instance", [][]Instance{{downFor("a", 100, 110, 200, 210), {ID: "b", State: Deleted}}},
			"1 2 0 ≥89 s ≥89 s"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := Period{Since: after(0), Until: after(1000)}
			for _, instances := range c.outages {
				fenced := instances[0].Interruption.DownFrom
				p.Outages = append(p.Outages, Report{Fenced: fenced, Generated: fenced, Instances: instances})
			}
			p.sum()
			sum := p.Total
			got := fmt.Sprint(sum.Outages, sum.Instances, sum.Stopped, sum.longest, sum.Downtime.bounds())
			if got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestMergeTakesTheNarrowestInterval(t *testing.T) {
	waiting, stopped := downFor("a", 0, 10, 50, 0), Instance{ID: "a", State: Back, Stopped: true}
	waiting.State = Remains
	withoutStart := downFor("a", 0, 20, 100, 110)
	withoutStart.Interruption.Began, withoutStart.Interruption.Complete = time.Time{}, false
	deleted := Instance{ID: "a", State: Deleted}
	for _, c := range []struct {
		name         string
		older, newer Instance
		want         string
	}{
		{"each knows one end better", downFor("a", 0, 20, 100, 105), downFor("a", 8, 10, 90, 130), "back 89–98 s"},
		{"each knows only one end", downFor("a", 0, 10, 50, 0), withoutStart, "back 89–111 s"},
		{"the journal is lost", downFor("a", 0, 10, 100, 110), downFor("a", 0, 20, 22, 0), "back 89–111 s"},
		{"a repair was missed", downFor("a", 0, 10, 500, 0), downFor("a", 0, 10, 60, 930), "back 489–931 s"},
		{"it is back since", waiting, downFor("a", 0, 10, 100, 110), "back 89–111 s"},
		{"it was back before the other noticed", downFor("a", 0, 10, 20, 30), waiting, "back 9–31 s"},
		{"it is deleted after its outage", downFor("a", 0, 10, 100, 110), deleted, "back 89–111 s"},
		{"it is deleted while it is down", waiting, deleted, "deleted ≥39 s"},
		{"it is stopped since", downFor("a", 0, 10, 100, 0), stopped, "back ≥89 s"},
	} {
		t.Run(c.name, func(t *testing.T) {
			i := mergeInstances(c.older, c.newer)
			if got := fmt.Sprint(i.State, " ", i.downtime()); got != c.want || i.Project != "shop" {
				t.Errorf("got %s of %q, want %s of shop", got, i.Project, c.want)
			}
		})
	}
}

func TestMergeOfAReportWithItselfChangesNothing(t *testing.T) {
	r := Build(eventful())
	if got, want := mergeReports(r, r).Text(screen.Terminal{}), r.Text(screen.Terminal{}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestFailureOfTheNewHostExplainsAFinding(t *testing.T) {
	for _, c := range []struct {
		name            string
		fenced, working int
		want            bool
	}{
		{"it fails before the guest works", 30, 0, true},
		{"the guest works after its second evacuation", 30, 50, true},
		{"it fails after the guest has worked", 55, 50, false},
		{"it had failed before", -900, 0, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := oneArrival()
			f.Fencings = map[string][]time.Time{"compute-2": timesAfter(c.fenced)}
			f.Verifications = map[string]verify.Result{"a": {State: verify.NeedsLook, Cause: verify.PortDown}}
			if c.working != 0 {
				f.Verifications["a"] = verify.Result{State: verify.Working}
				f.Fencing.Verifications = []event.Event{{Name: event.Working, Evacuation: 1, Time: after(c.working)}}
			}
			text := Build(f).Text(screen.Terminal{})
			isBlamedOnGuest := strings.Contains(text, "Broken") || strings.Contains(text, "1 working")
			if strings.Contains(text, "new host compute-2 has failed too") != c.want || isBlamedOnGuest == c.want {
				t.Errorf("want the new host as the cause: %v; got\n%s", c.want, text)
			}
		})
	}
}

func TestProjectsReportShowsNoOtherProject(t *testing.T) {
	f := eventful()
	const mention = "it waits for web-1 of shop"
	f.Gaps = append(f.Gaps, mention)
	f.Actions["id-4"][0].Err = mention
	for n := range f.Fencing.Events {
		f.Fencing.Events[n].Why = mention
	}
	for project, own := range map[string]string{"p4": "db-4", "p5": "mail-1"} {
		r := Build(f).ofProject(project)
		p := Period{Outages: []Report{r}, project: project}
		p.sum()
		var all strings.Builder
		all.WriteString(r.Text(screen.Terminal{}) + p.Text(screen.Terminal{}))
		if err := errors.Join(r.HTML(&all), p.HTML(&all), p.JSON(&all), p.ProjectsCSV(&all), CSV(&all, r)); err != nil {
			t.Fatal(err)
		}
		for _, foreign := range []string{"web-", "shop", "id-1", "id-3", `"p1"`, "idle-8", "build&lt;", "of 7"} {
			if strings.Contains(all.String(), foreign) || !strings.Contains(all.String(), own) {
				t.Errorf("the reports of %s have %q, or lack %s", project, foreign, own)
			}
		}
	}
}

func TestPeriodKeepsUsersTextAsText(t *testing.T) {
	i := downFor("a", 100, 110, 200, 210)
	i.Name, i.ProjectName = "<script>\x1b", "=<script>"
	p := Period{Outages: []Report{{Instances: []Instance{i}}}, project: "shop", projectName: i.ProjectName}
	p.sum()
	var page, sums strings.Builder
	if err := errors.Join(p.HTML(&page), p.ProjectsCSV(&sums)); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(page.String(), "<script>") || strings.Contains(page.String(), "\x1b") {
		t.Errorf("a name steers the page:\n%s", &page)
	}
	if !strings.Contains(sums.String(), ",'=<script>,") {
		t.Errorf("a name is a formula:\n%s", &sums)
	}
}
