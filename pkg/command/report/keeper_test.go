package report

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/archive"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// controller has a journal and a history, in the cloud of weekSources. Its time is that of a synctest bubble.
type controller struct {
	*testing.T
	week
	stateDir string
	keeper   *Keeper
	stop     func()

	mu    sync.Mutex
	state status.Snapshot
	// requests counts those with which a host's outages are listed, or a report begins.
	requests int
}

func (c *controller) Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error) {
	c.mu.Lock()
	c.requests++
	c.mu.Unlock()
	return c.cloud().Evacuations(ctx, host, since)
}

func (c *controller) RecentEvacuations(ctx context.Context, within time.Duration) ([]nova.Migration, error) {
	return c.cloud().Evacuations(ctx, "", time.Now().Add(-within))
}

// cloud has the evacuations until now.
func (c *controller) cloud() fakeNova {
	isFuture := func(m nova.Migration) bool { return m.Created.After(time.Now()) }
	return fakeNova{records: slices.DeleteFunc(slices.Clone(c.records), isFuture)}
}

// onDay3 runs a test on a controller whose journal has the outage of day 3, an hour after it.
func onDay3(t *testing.T, test func(c *controller)) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(after(3*day + 3600)))
		from := weekSources(nil)
		c := &controller{T: t, week: from.Cloud.(week), stateDir: t.TempDir(), stop: func() {}}
		defer func() { c.stop() }()
		for _, e := range from.Journal {
			c.must(event.Journal{Dir: c.stateDir}.Append(e))
		}
		test(c)
	})
}

func (c *controller) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *controller) sources(context.Context) (from Sources, err error) {
	from = weekSources(nil)
	from.Cloud, from.Now, from.JournalRead = c, time.Now, time.Now()
	from.Archives = []archive.Dir{archive.Of(c.stateDir)}
	from.Journal, _, _ = from.Archives[0].Journal(c.stateDir)
	return from, nil
}

// run starts the keeper, and lets some time pass.
func (c *controller) run(d time.Duration) {
	log := logrus.New()
	log.SetOutput(io.Discard)
	k := &Keeper{Dir: archive.Of(c.stateDir), StateDir: c.stateDir, Controller: "ctl1", Sources: c.sources,
		ProjectNames: func() map[string]string { return nil }, Log: logrus.NewEntry(log),
		Snapshot: func() status.Snapshot { c.mu.Lock(); defer c.mu.Unlock(); return c.state }}
	ctx, cancel := context.WithCancel(c.Context())
	var running sync.WaitGroup
	running.Go(func() { k.Run(ctx) })
	c.keeper, c.stop = k, sync.OnceFunc(func() { cancel(); running.Wait(); k.Flush() })
	c.wait(d)
}

func (c *controller) wait(d time.Duration) { time.Sleep(d); synctest.Wait() }

func (c *controller) setState(s status.Snapshot) { c.mu.Lock(); defer c.mu.Unlock(); c.state = s }

// forget loses the journal and its copy, as a reboot and a month do.
func (c *controller) forget() {
	c.stop()
	c.must(errors.Join(os.RemoveAll(filepath.Join(c.stateDir, event.JournalName)),
		os.RemoveAll(filepath.Join(string(archive.Of(c.stateDir)), event.JournalName))))
}

func (c *controller) site() *Site {
	from, _ := c.sources(c.Context())
	site, err := NewSite(c.Context(), from, "")
	c.must(err)
	return site
}

// period returns the text of the outages since the one of day 3.
func (c *controller) period() string {
	p, err := c.site().Between(c.Context(), "", after(3*day), time.Time{})
	c.must(err)
	return p.Text(screen.Terminal{})
}

func (c *controller) expect(text string, parts ...string) {
	c.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), part) {
			c.Errorf("want %q in:\n%s", part, text)
		}
	}
}

// shopOnDay3 is the row of the project whose instance was seen to work.
const shopOnDay3 = "shop 1 1 0 8–51 s 8–31 s"

func TestHistoryTakesOverTheJournalAndOutlastsNova(t *testing.T) {
	onDay3(t, func(c *controller) {
		before, err := c.site().Latest(c.Context(), weekHost, 0)
		c.must(err)
		c.run(time.Minute)
		c.forget()
		c.records, c.requests = nil, 0
		c.expect(c.period(), shopOnDay3)
		latest, latestErr := c.site().Latest(c.Context(), weekHost, 0)
		at, atErr := c.site().At(c.Context(), weekHost, before.Fenced)
		removed, removedErr := c.site().Latest(c.Context(), c.site().RemovedHost("compute-1"), 1)
		c.must(errors.Join(latestErr, atErr, removedErr))
		for _, r := range []Report{latest, at, removed} {
			if got, want := r.Text(screen.Terminal{}), before.Text(screen.Terminal{}); got != want {
				c.Errorf("got\n%s\nwant\n%s", got, want)
			}
		}
		if c.requests > 0 {
			c.Errorf("requests for a finished outage: got %d, want 0", c.requests)
		}
	})
}

func TestKeeperYieldsToAnEvacuation(t *testing.T) {
	onDay3(t, func(c *controller) {
		c.setState(status.Snapshot{Hosts: []status.Host{{Phase: record.Evacuating, Since: time.Now()}}})
		c.run(maxYield - time.Minute)
		if c.requests > 0 {
			c.Errorf("requests during an evacuation: got %d, want 0", c.requests)
		}
		c.wait(2 * time.Minute)
		c.forget()
		c.expect(c.period(), shopOnDay3)
	})
}

func TestJournalsCopySurvivesARebootBeforeTheOutageIsStored(t *testing.T) {
	onDay3(t, func(c *controller) {
		c.run(time.Second)
		c.stop()
		c.must(os.Remove(filepath.Join(c.stateDir, event.JournalName)))
		c.expect(c.period(), shopOnDay3)
	})
}

func TestKeeperMarksWhatItHasMissedAndCatchesUp(t *testing.T) {
	onDay3(t, func(c *controller) {
		c.run(time.Minute)
		c.setState(status.Snapshot{NoQuorum: true})
		c.wait(time.Minute)
		c.setState(status.Snapshot{})
		c.wait(time.Minute)
		c.forget()
		c.wait(time.Until(after(6 * day)))
		c.run(time.Minute)
		c.stop()
		c.records = nil
		c.expect(c.period(), "≥6 s compute-3.example.org", "2026-03-06T03:00:13Z 1 0 ≥6 s compute-1",
			"from 2026-03-04T04:01:11Z to 2026-03-04T04:02:16Z, from 2026-03-04T04:03:11Z to 2026-03-07T03:00:11Z: "+
				"ctl1 was not watching")
	})
}

func TestKeeperReportsAnUnwritableHistoryAndCatchesUp(t *testing.T) {
	onDay3(t, func(c *controller) {
		obstacle := string(archive.Of(c.stateDir))
		c.must(os.WriteFile(obstacle, nil, 0o600))
		c.run(time.Minute)
		if c.keeper.Trouble() == nil {
			c.Error("no trouble is reported")
		}
		c.must(os.Remove(obstacle))
		c.wait(2 * time.Minute)
		c.must(c.keeper.Trouble())
		c.forget()
		c.expect(c.period(), shopOnDay3)
	})
}

func TestDamagedFilesAreReportedAndReplaced(t *testing.T) {
	onDay3(t, func(c *controller) {
		c.run(time.Minute)
		c.stop()
		files, err := filepath.Glob(filepath.Join(string(archive.Of(c.stateDir)), "outages", "*"))
		c.must(err)
		c.must(os.Truncate(files[0], 100))
		c.must(os.Truncate(filepath.Join(string(archive.Of(c.stateDir)), "watched.json"), 10))
		c.expect(c.period(), shopOnDay3, filepath.Base(files[0])+" is damaged", "watched.json is damaged")
		c.run(time.Minute)
		c.forget()
		if text := c.period(); strings.Contains(text, "damaged") {
			c.Errorf("the files are not replaced:\n%s", text)
		}
	})
}
