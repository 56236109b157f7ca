package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/support/golden"
)

const day = 24 * 3600

// week is a cloud with outages of compute-1 and compute-3. An instance's name begins with that of its project.
type week struct {
	fakeNova
	verify.API
	verify.DiskAPI
	namesErr error
}

func (w week) Server(ctx context.Context, id string) (nova.Server, error) {
	s, err := w.fakeNova.Server(ctx, id)
	project, _, _ := strings.Cut(id, "-")
	s.Project = "id-of-" + project
	return s, err
}

// Actions has the instance created an hour before its evacuation.
func (w week) Actions(_ context.Context, id string) ([]nova.Action, error) {
	evacuated := w.records[slices.IndexFunc(w.records, func(m nova.Migration) bool { return m.Instance == id })].Created
	return []nova.Action{{Name: "evacuate", Started: evacuated}, {Name: "create", Started: evacuated.Add(-time.Hour)}},
		nil
}

func (week) Servers(context.Context, string) ([]nova.Server, error) { return nil, nil }

func (w week) RecentEvacuations(ctx context.Context, _ time.Duration) ([]nova.Migration, error) {
	return w.Evacuations(ctx, "", time.Time{})
}

func (w week) ProjectNames(context.Context) (map[string]string, error) {
	if w.namesErr != nil {
		return nil, w.namesErr
	}
	return map[string]string{"id-of-shop": "shop", "id-of-mail": "mail", "id-of-idle": "idle",
		"id-of-web": "web", "id-of-web2": "Web"}, nil
}

// weekSources has outages on the days 0, 3 and 5 of compute-1, and on day 4 of compute-3, which Nova no longer lists.
// The journal has only the one of day 3.
func weekSources(namesErr error) Sources {
	completed := func(id int, instance, host string, began int) nova.Migration {
		m := evacuated(id, instance, host, began)
		m.Status, m.Updated = nova.StatusCompleted, after(began+300)
		return m
	}
	cloud := week{namesErr: namesErr, records: []nova.Migration{
		completed(1, "shop-1", "compute-1.example.org", 2),
		completed(2, "shop-2", "compute-1.example.org", 3*day+2), completed(3, "mail-3", "compute-1.example.org",
			3*day+2),
		completed(4, "mail-4", "compute-3.example.org", 4*day+2), completed(5, "shop-5", "compute-1.example.org",
			5*day+2),
	}}
	journal := []event.Event{
		{Time: after(3 * day), Name: event.Fenced, Since: after(3 * day), By: "ctl1", Heartbeat: after(3*day - 20)},
		{Time: after(3*day + 20), Name: event.Evacuated}, {Time: after(3*day + 320), Name: event.RecordDeleted},
	}
	for n := range journal {
		journal[n].Host, journal[n].Gen, journal[n].ID = "compute-1", 1, "a"
	}
	journal = append(journal, event.Event{Time: after(3*day + 30), Name: event.Working, Host: "compute-1",
		Evacuation: 2})
	return Sources{Cloud: cloud, Journal: journal, Here: "ctl1", Now: func() time.Time { return after(7 * day) },
		Directory: hostname.NewDirectory([]nova.Service{weekHost}, "", history.ClockOf(nova.Skew{}))}
}

var weekHost = nova.Service{Host: "compute-1.example.org", Up: true}

func (week) Aggregates(context.Context) ([]nova.Aggregate, error) { return nil, nil }

func timesAfter(seconds ...int) (all []time.Time) {
	for _, second := range seconds {
		all = append(all, after(second))
	}
	return all
}

// idsOf lists the instances of each report.
func idsOf(reports ...Report) string {
	var all []string
	for _, r := range reports {
		var ids []string
		for _, i := range r.ownInstances() {
			ids = append(ids, i.ID)
		}
		slices.Sort(ids)
		all = append(all, strings.Join(ids, " "))
	}
	return strings.Join(all, ", ")
}

func TestPeriodHasEachOutageOnce(t *testing.T) {
	const anID = "0123456789abcdef0123456789abcdef"
	denied := &nova.Error{Op: "list the projects", Kind: nova.ErrRefused, Code: 403}
	for _, c := range []struct {
		name, host, project string
		since               int
		until               time.Time
		namesErr            error
		want, err           string
	}{
		{name: "all", since: -day, want: "shop-1, mail-3 shop-2, mail-4, shop-5"},
		{name: "one that had begun before", since: 3*day + 100, want: "mail-3 shop-2, mail-4, shop-5"},
		{name: "not one that had ended", since: 3*day + 400, want: "mail-4, shop-5"},
		{name: "not one that began after its end", since: day, until: after(5 * day), want: "mail-3 shop-2, mail-4"},
		{name: "a name of two projects", project: "web", err: "use one of their IDs: id-of-web, id-of-web2"},
		{name: "none", since: 6 * day},
		{name: "one host", host: weekHost.Host, since: day, want: "mail-3 shop-2, shop-5"},
		{name: "a project by its name", project: "Mail", want: "mail-3, mail-4"},
		{name: "by its ID", project: "id-of-shop", want: "shop-1, shop-2, shop-5"},
		{name: "one without an outage", project: "idle"},
		{name: "a misspelt one", project: "shpo", err: "no project has this name or ID"},
		{name: "a name that Keystone does not tell", project: "shop", namesErr: denied, err: "use the project's ID"},
		{name: "an ID that Keystone does not confirm", project: anID, namesErr: denied},
	} {
		t.Run(c.name, func(t *testing.T) {
			site, err := NewSite(t.Context(), weekSources(c.namesErr), c.project)
			var p Period
			if err == nil {
				p, err = site.Between(t.Context(), c.host, after(c.since), c.until)
			}
			if got := idsOf(p.Outages...); got != c.want || (err == nil) != (c.err == "") ||
				!strings.Contains(fmt.Sprint(err), c.err) {
				t.Errorf("got %q, %v; want %q, %q", got, err, c.want, c.err)
			}
		})
	}
}

func TestPeriodFindsTheJournalOfARemovedHost(t *testing.T) {
	from := weekSources(nil)
	from.Directory = hostname.Directory{}
	site, siteErr := NewSite(t.Context(), from, "")
	p, err := site.Between(t.Context(), "", after(day), time.Time{})
	if got, want := idsOf(p.Outages...), "mail-3 shop-2, mail-4, shop-5"; got != want || p.Outages[0].FencedUnknown {
		t.Errorf("got %s, %v; want %s, and the time of the first fencing", got, errors.Join(siteErr, err), want)
	}
}

func TestPeriodText(t *testing.T) {
	var text, pages strings.Builder
	for _, project := range []string{"", "shop"} {
		site, siteErr := NewSite(t.Context(), weekSources(nil), project)
		p, err := site.Between(t.Context(), "", after(day), time.Time{})
		if err = errors.Join(siteErr, err); err != nil {
			t.Fatal(err)
		}
		text.WriteString(p.Text(screen.Terminal{Width: 100}) + "----\n")
		if err := errors.Join(p.ProjectsCSV(&text), p.HTML(&pages)); err != nil {
			t.Fatal(err)
		}
	}
	golden.Compare(t, "testdata/period.txt", text.String())
	golden.Compare(t, "testdata/period.html", pages.String())
}

func TestTimeSelectsAnOutage(t *testing.T) {
	site, err := NewSite(t.Context(), weekSources(nil), "")
	if err != nil {
		t.Fatal(err)
	}
	for at, want := range map[int]string{
		-day: "shop-1", 2: "shop-1", day: "shop-1", 3*day - 60: "mail-3 shop-2", 3 * day: "mail-3 shop-2",
		3*day + 3600: "mail-3 shop-2", 5*day + 2: "shop-5", 9 * day: "shop-5",
	} {
		if r, err := site.At(t.Context(), weekHost, after(at)); err != nil || idsOf(r) != want {
			t.Errorf("at second %d: got %s, %v; want %s", at, idsOf(r), err, want)
		}
	}
}

func TestReportAdmitsWhatItsSupervisorHasMissed(t *testing.T) {
	o := newOutage()
	o.finish()
	o.log(236, event.Event{Name: event.Fenced, Since: t0, By: "ctl1", Preexisting: true})
	o.log(236, event.Event{Name: event.Evacuated, Preexisting: true})
	r := o.report(t, o.journal, 0)
	if want := fmt.Sprintf(gapUnobserved, "between 03:00:13Z and 03:04:07Z"); !slices.Contains(r.Gaps, want) {
		t.Errorf("gaps: got %q, want %q", r.Gaps, want)
	}
	ended := r.Events[slices.IndexFunc(r.Events, func(e TimelineEntry) bool { return e.Name == event.Evacuated })]
	if !ended.Time.Equal(after(11)) {
		t.Errorf("the end of the evacuation: got %v, want that of the last arrival", ended.Time)
	}
}

func TestRestartEndsTheOutageOfAnInstanceThatWaited(t *testing.T) {
	start := func(at int, byUs, failed bool) nova.Action {
		return nova.Action{Name: "reboot", Started: after(at), ByUs: byUs, Failed: failed}
	}
	for _, c := range []struct {
		name    string
		actions []nova.Action // newest first
		want    time.Time
	}{
		{"nova-evac starts it", []nova.Action{start(310, true, false)}, after(310)},
		{"an operator repairs it", []nova.Action{start(9000, false, false), start(310, true, true)}, after(9000)},
		{"the host resumes it, and its user reboots it later", []nova.Action{start(9000, false, false)}, time.Time{}},
		{"or nova-evac does, after a crash", []nova.Action{start(9000, true, false)}, time.Time{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := newOutage()
			o.returnHost()
			o.deleteRecord()
			o.records, o.off, o.logs["kept"] = nil, nil, append(c.actions, o.logs["kept"]...)
			instances := o.report(t, o.journal, 0).Instances
			kept := instances[slices.IndexFunc(instances, func(i Instance) bool { return i.ID == "kept" })]
			if !kept.Since.Truncate(time.Second).Equal(c.want) {
				t.Errorf("its restart: got %v, want %v", kept.Since, c.want)
			}
		})
	}
}
