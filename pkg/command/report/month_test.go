package report

import (
	"cmp"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

var yearDir = flag.String("state-dir", "", "where BenchmarkMonth leaves its history, to measure the program on it")

// largeOutage returns the report of a host with 100 instances, whose IDs are as long and as random as Nova's.
func largeOutage(n int, fenced time.Time) Report {
	at := func(second int) time.Time { return fenced.Add(time.Duration(second) * time.Second) }
	host := fmt.Sprintf("compute-%d.example.org", n%200)
	f := Facts{Now: at(3600), Service: nova.Service{Host: host, Up: true}, Servers: map[string]nova.Server{},
		Actions: map[string][]nova.EvacuateAction{}, Verifications: map[string]verify.Result{},
		Fencing: Fencing{Gen: 1, ID: fmt.Sprint(n), Since: fenced, Events: []event.Event{
			{Time: fenced, Name: event.Fenced, Heartbeat: at(-20)}, {Time: at(200), Name: event.Evacuated}}}}
	for k := 1; k <= 100; k++ {
		id, dest := rand.Text()+"-instance-", fmt.Sprintf("compute-%d.example.org", (n+k)%200)
		f.Migrations = append(f.Migrations, nova.Migration{ID: k, Instance: id, Status: nova.StatusDone, Created: at(k)})
		f.Servers[id] = nova.Server{ID: id, Name: fmt.Sprintf("server-%d-%d", n, k), Host: dest, Launched: at(k + 20),
			Project: fmt.Sprintf("%032x", (n*7+k)%500)}
		f.Actions[id] = []nova.EvacuateAction{{Request: "req-" + rand.Text() + "-request--", Started: at(k), Dest: dest,
			Finished: at(k + 22)}}
		f.Verifications[id] = verify.Result{State: verify.Working, SilentAt: at(k + 30), AliveAt: at(k + 40)}
		f.Fencing.Verifications = append(f.Fencing.Verifications,
			event.Event{Time: at(k + 40), Name: event.Working, Evacuation: k})
	}
	return Build(f)
}

// BenchmarkMonth reports March from ten times a large site's year: 5,000 outages of 100 instances.
func BenchmarkMonth(b *testing.B) {
	const outages = 5000
	year := archive.Span{From: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), To: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}
	dir := archive.Of(cmp.Or(*yearDir, b.TempDir()))
	err := dir.SaveWatch(archive.Watch{Controller: "ctl1", Kept: year, Periods: []archive.Span{year}})
	for n := range outages {
		r := largeOutage(n, year.From.Add(year.To.Sub(year.From)/outages*time.Duration(n)).Truncate(time.Second))
		err = errors.Join(err, newKept(r, r.Fenced, r.Completed).save(dir))
	}
	for b.Loop() {
		site, siteErr := NewSite(b.Context(), Sources{Cloud: week{}, Now: time.Now, Archives: []archive.Dir{dir}}, "")
		p, periodErr := site.Between(b.Context(), "", year.From.AddDate(0, 2, 0), year.From.AddDate(0, 3, 0))
		if err = errors.Join(err, siteErr, periodErr, CSV(io.Discard, p.Outages...)); err != nil || p.Total.Outages < 420 {
			b.Fatalf("got %d outages, %v", p.Total.Outages, err)
		}
	}
}
