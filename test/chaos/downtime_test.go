package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	reports "github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	events "github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/supervisor"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the downtimes that `report --since` states after a story, compared with those that the users have had

// trueOutage is one time in which an instance has not worked.
type trueOutage struct{ from, to time.Time }

// morning is a stage that keeps each controller's journal, and each instance's true outages.
type morning struct {
	*stage

	mu       sync.Mutex
	journals map[string][]events.Event
	outages  map[string][]trueOutage // by the instance's name, oldest first
	// keepers write each controller's history.
	keepers map[string]*reports.Keeper
}

func newMorning(ctx context.Context, t *testing.T, s *stage) *morning {
	m := &morning{stage: s, journals: map[string][]events.Event{}, outages: map[string][]trueOutage{},
		keepers: map[string]*reports.Keeper{}}
	configure := s.configure
	s.configure = func(p *siteProcess, o *supervisor.Options) {
		configure(p, o)
		keeper := m.keeperOf(ctx, t, p.node, o.Log)
		observer := s.reporterOf(p).observer
		observer.Sinks = append(observer.Sinks, func(e events.Event) {
			m.mu.Lock()
			defer m.mu.Unlock()
			if !p.dead.Load() {
				m.journals[p.node] = append(m.journals[p.node], e)
				keeper.OnJournaled(e)
			}
		})
	}
	return m
}

// keeperOf returns a controller's keeper, which runs until ctx ends. It does not yield to evacuations, so it also
// stores versions of an outage that are soon outdated.
func (m *morning) keeperOf(ctx context.Context, t *testing.T, node string, log *logrus.Entry) *reports.Keeper {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.keepers[node] == nil {
		dir := t.TempDir()
		m.keepers[node] = &reports.Keeper{Dir: archive.Of(dir), StateDir: dir, Controller: node, Log: log,
			Snapshot:     func() status.Snapshot { return status.Snapshot{} },
			ProjectNames: func() map[string]string { return nil },
			Sources:      func(ctx context.Context) (reports.Sources, error) { return m.sources(ctx, node) }}
		go m.keepers[node].Run(ctx)
	}
	return m.keepers[node]
}

// noteOutages reads the guests' last outages. An instance must not have two between two calls.
func (m *morning) noteOutages() {
	for _, i := range m.cloud.State().Instances {
		known := m.outages[i.Name]
		isNew := len(known) == 0 || i.Down.After(known[len(known)-1].to)
		if !i.Down.IsZero() && i.Up.After(i.Down) && isNew {
			m.outages[i.Name] = append(known, trueOutage{i.Down, i.Up})
		}
	}
}

// setDefect gives vm-1 a defect. The empty one repairs it, which ends its last outage.
func (m *morning) setDefect(d novasim.Defect) {
	instances := m.cloud.State().Instances
	first := instances[slices.IndexFunc(instances, func(i novasim.InstanceState) bool { return i.Name == "vm-1" })]
	if err := m.cloud.SetDefect(first.ID, d); err != nil {
		m.violate("%v", err)
	}
	if known := m.outages[first.Name]; d == "" {
		known[len(known)-1].to = time.Now()
	}
}

// reportCloud is the cloud as `report` sees it.
type reportCloud struct{ novasim.Direct }

func (reportCloud) ProjectNames(context.Context) (map[string]string, error) { return nil, nil }

func (c reportCloud) RecentEvacuations(ctx context.Context, within time.Duration) (all []nova.Migration, err error) {
	for _, h := range c.Cloud.State().Hosts {
		records, err := c.Evacuations(ctx, h.Name, time.Now().Add(-within))
		if err != nil {
			return nil, err
		}
		all = append(all, records...)
	}
	return all, nil
}

// sources returns what a machine knows, apart from its history.
func (m *morning) sources(ctx context.Context, machine string) (reports.Sources, error) {
	cloud := reportCloud{novasim.Direct{Cloud: m.cloud}}
	services, servicesErr := cloud.Services(ctx)
	from := reports.Sources{Cloud: cloud, Directory: hostname.NewDirectory(services, "", history.ClockOf(cloud.Skew())),
		VerifyTimeout: 3 * time.Minute, Here: machine, Now: time.Now, JournalRead: time.Now().Add(-time.Nanosecond)}
	var recordsErr, verificationsErr error
	from.Records, recordsErr = m.records.Query(ctx)
	from.Verifications, verificationsErr = verify.Load(ctx, m.records)
	m.mu.Lock()
	defer m.mu.Unlock()
	from.Journal = slices.Clone(m.journals[machine])
	return from, errors.Join(servicesErr, recordsErr, verificationsErr)
}

// period returns what `report --since` says on a machine.
func (m *morning) period(t *testing.T, machine string, histories []archive.Dir) reports.Period {
	t.Helper()
	from, sourcesErr := m.sources(t.Context(), machine)
	from.Archives = histories
	site, siteErr := reports.NewSite(t.Context(), from, "")
	p, err := site.Between(t.Context(), "", m.began, time.Time{})
	if err := errors.Join(sourcesErr, siteErr, err); err != nil {
		t.Error(err)
	}
	return p
}

// intervalWidths has the widths of the stated intervals, by an instance's name and the number of its outage.
type intervalWidths map[string][]time.Duration

// compare checks each downtime that a machine states, and adds the width of each whole interval to widths. Without a
// journal or a history, an outage may be missing.
func (m *morning) compare(t *testing.T, machine string, widths intervalWidths, histories ...archive.Dir) {
	t.Helper()
	p, rows := m.period(t, machine, histories), map[string]int{}
	if *seed != 0 {
		for _, r := range p.Outages {
			t.Logf("%s:\n%s", machine, r.Text(screen.Terminal{}))
		}
	}
	for _, r := range p.Outages {
		for _, i := range r.Instances {
			if i.Continued {
				continue
			}
			n := slices.IndexFunc(m.outages[i.Name], func(o trueOutage) bool { return o.to.After(r.Fenced) })
			if n < 0 {
				t.Errorf("%s: %s has had no outage at %v", machine, i.Name, r.Fenced)
				continue
			}
			rows[i.Name]++
			truth, stated := m.outages[i.Name][n].to.Sub(m.outages[i.Name][n].from), i.Interruption
			low, high := time.Duration(stated.Min), time.Duration(stated.Max)
			if stated.IsZero() || truth < low || stated.Complete && truth > high {
				t.Errorf("%s: %s was down for %v, and the report says %+v", machine, i.Name, truth, stated)
			}
			if key := fmt.Sprint(i.Name, " ", n); stated.Complete {
				widths[key] = append(widths[key], high-low)
			}
			if want := novasim.ProjectID(novasim.DefaultProject); i.Project != want {
				t.Errorf("%s: the project of %s: got %q, want %s", machine, i.Name, i.Project, want)
			}
		}
	}
	var truth time.Duration
	for name, outages := range m.outages {
		mayLack := machine == noJournal && len(histories) == 0
		if got := rows[name]; got > len(outages) || got < len(outages) && !mayLack {
			t.Errorf("%s: the outages of %s: got %d, want %d", machine, name, got, len(outages))
		}
		for _, o := range outages {
			truth += o.to.Sub(o.from)
		}
	}
	if sum := p.Total.Downtime; truth.Seconds() < sum.Min || len(p.Outages) > 0 && sum.Max != nil && truth.Seconds() > *sum.Max {
		t.Errorf("%s: the instances were down for %v, and the report says:\n%s", machine, truth, p.Text(screen.Terminal{}))
	}
}

const noJournal = "a rebooted controller"

func TestReportedDowntimesEncloseTheTrueOnes(t *testing.T) {
	const small, fromImages = "the site has 3 hosts with 2 instances each; ", "the instances were booted from images; "
	for _, c := range []struct {
		name, story string
		// width limits the narrowest interval that any controller states for a downtime. The model journals no failure
		// of Pacemaker's, so it includes the age of the last heartbeat that was seen.
		width time.Duration
	}{
		{"a power cut", small + "compute-1 loses its power; wait 6m", time.Minute},
		{"a pulled plug", small + "the plug of compute-1 is pulled; wait 5m; " +
			"an operator runs: stonith_admin --confirm=compute-1; wait 1m; compute-1 is connected again; wait 5m",
			100 * time.Second},
		{"instances wait for their host", small + fromImages + "compute-1 loses its power; wait 7m", 2 * time.Minute},
		{"a port is repaired", small + "BREAK; compute-1 loses its power; wait 8m; REPAIR; wait 3m", 2 * time.Minute},
		{"the owner dies", small +
			"compute-1 loses its power; wait until Nova has accepted the evacuations of compute-1; " +
			"the owner of compute-1 loses its power; wait 8m", 3 * time.Minute},
		{"a host fails twice", small + fromImages +
			"compute-1 loses its power; wait 10m; compute-1 loses its power; wait 7m",
			2 * time.Minute},
		{"instances are evacuated twice", small + "an operator wants each host back that has lost its power; " +
			"compute-1 loses its power; wait 10m; compute-2 loses its power; wait 7m",
			time.Minute},
		{"a host is fenced again while it boots", small + fromImages + "compute-1 loses its power; wait 1m; " +
			"FENCE; wait 15m", 2 * time.Minute},
		{"a blackout", small + "the whole site loses its power, and starts again; wait 6m", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			var m *morning
			st := story{layout: layout{rebuildTime: rebuildTime}}
			own := map[string]func(*stage){
				"BREAK":  func(*stage) { m.setDefect(novasim.PortUnbound) },
				"REPAIR": func(*stage) { m.setDefect("") },
				"FENCE": func(s *stage) {
					if err := s.processes()[0].Off(t.Context(), "compute-1"); err != nil {
						t.Error(err)
					}
				},
			}
			for line := range strings.SplitSeq(c.story, "; ") {
				if own[line] != nil {
					st.commands = append(st.commands, own[line])
				} else if !st.add(line) {
					t.Fatalf("no such command: %s", line)
				}
			}
			synctest.Test(t, func(t *testing.T) {
				ctx, stopKeepers := context.WithCancel(t.Context())
				m = newMorning(ctx, t, newStage(newStorySite(t, st.layout, guards{})))
				m.begin()
				defer m.end()
				defer stopKeepers()
				time.Sleep(storyTime + quietOffset - time.Since(m.began))
				m.beginTranscript()
				for _, command := range st.commands {
					command(m.stage)
					m.noteOutages()
				}
				if len(m.outages) == 0 {
					t.Error("no instance has been down, and has come back")
				}
				journaled, kept, merged := intervalWidths{}, intervalWidths{}, intervalWidths{}
				var all []archive.Dir
				for _, p := range m.processes() {
					m.compare(t, p.node, journaled)
					m.compare(t, noJournal, kept, m.keepers[p.node].Dir)
					all = append(all, m.keepers[p.node].Dir)
				}
				m.compare(t, noJournal, journaled)
				m.compare(t, noJournal, merged, all...)
				for source, widths := range map[string]intervalWidths{"journal": journaled, "history": kept, "merge": merged} {
					for name, outages := range m.outages {
						for n := range outages {
							got := widths[fmt.Sprint(name, " ", n)]
							if c.width > 0 && (len(got) == 0 || slices.Min(got) > c.width) {
								t.Errorf("the %s's intervals for outage %d of %s: got the widths %v, want %v at most",
									source, n+1, name, got, c.width)
							}
						}
					}
				}
			})
		})
	}
}
