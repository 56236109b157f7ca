package bmclog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/supervisor/warnings"
)

// world has a controller, and hosts whose BMCs all have the same log. Its time is that of a synctest bubble.
type world struct {
	*testing.T
	began  time.Time
	dir    string
	reader *Reader
	stop   func()

	mu      sync.Mutex
	rank    int
	records []record.Stored
	// entries are newest first. Their ages are those at began.
	entries []bmc.Entry
	logged  byte
	// err is the result of a reading, which takes delay.
	err   error
	delay time.Duration
	// readings has the second at which each one began, and news the entries of each notification.
	readings, news []string
}

func inWorld(t *testing.T, name string, story func(w *world)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := &world{T: t, began: time.Now(), dir: t.TempDir()}
			w.start()
			defer func() { w.stop() }()
			w.wait(time.Second) // so that nothing happens at the instant of a round
			story(w)
		})
	})
}

func (w *world) start() {
	observer := &event.Observer{Now: time.Now, Sinks: []func(event.Event){func(e event.Event) {
		if err := (event.Journal{Dir: w.dir}).Append(e); err != nil {
			w.Error(err)
		}
		if !e.Repeated {
			w.do(func() { w.news = append(w.news, w.describe(e.BMCLog.Entries)) })
		}
	}}}
	log := logrus.New()
	log.SetOutput(io.Discard)
	reader := &Reader{Site: w.site, ReadLog: w.readLog, Emit: observer.OnBMCLog, StateDir: w.dir, Log: logrus.NewEntry(log)}
	ctx, cancel := context.WithCancel(w.Context())
	var running sync.WaitGroup
	running.Go(func() { reader.Run(ctx) })
	w.reader, w.stop = reader, func() { cancel(); running.Wait() }
}

func (w *world) do(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *world) wait(d time.Duration) { time.Sleep(d); synctest.Wait() }

func (w *world) site() (site warnings.Site) {
	services := []nova.Service{{Host: "c1.example.org", Up: true}}
	site.Directory = hostname.NewDirectory(services, "", history.ClockOf(nova.Skew{}))
	w.do(func() { site.Records, site.Rank = slices.Clone(w.records), w.rank })
	return site
}

func (w *world) readLog(context.Context, string) (log bmc.Log, err error) {
	var delay time.Duration
	w.do(func() {
		w.readings = append(w.readings, fmt.Sprint(time.Since(w.began).Seconds()))
		for _, e := range w.entries {
			e.Age += time.Since(w.began)
			log.Entries = append(log.Entries, e)
		}
		err, delay = w.err, w.delay
	})
	time.Sleep(delay)
	return log, err
}

// The sensor types of the entries in the stories. A vendor's record has no time.
const memory, kernelPanic, vendor = 0x0c, 0x20, 0

// log adds an entry that was written some time ago. The entries have the numbers 1, 2, and so on.
func (w *world) log(sensorType byte, age time.Duration) {
	w.do(func() {
		w.logged++
		e := bmc.Entry{Record: [16]byte{0: w.logged, 2: 0x02, 10: sensorType, 12: 0x6f, 13: 1},
			Age: age - time.Since(w.began), HasAge: sensorType != vendor}
		w.entries = slices.Insert(w.entries, 0, e)
	})
}

// setClock steps the BMC's clock forward.
func (w *world) setClock(by time.Duration) {
	w.do(func() {
		for n := range w.entries {
			w.entries[n].Age += by
		}
	})
}

func (w *world) fence(host string, cause record.Cause) {
	r := record.NewlyFenced(host, "", record.Stamp{At: time.Now()}).WithCause(cause)
	w.do(func() { w.records = append(w.records, record.Stored{Record: r}) })
}

// reboot records a boot of c1 after an outage of some length, and deletes the record a minute later.
func (w *world) reboot(cause record.BootCause, outage time.Duration) {
	now := time.Now()
	r := record.NewlyRebooted("c1", "", record.Outage{From: now.Add(-outage), To: now}, 1, record.Stamp{At: now})
	w.do(func() { w.records = []record.Stored{{Record: r.WithBootCause(cause)}} })
	w.wait(time.Minute)
	w.comeBack()
}

// change changes the first record, and lets a minute pass.
func (w *world) change(to func(r record.Record) record.Record) {
	w.do(func() { w.records[0].Record = to(w.records[0].Record) })
	w.wait(time.Minute)
}

// fail records c1 as failed, and comeBack deletes the record. Both let a minute pass.
func (w *world) fail()     { w.fence("c1", record.HasFailed); w.wait(time.Minute) }
func (w *world) comeBack() { w.do(func() { w.records = nil }); w.wait(time.Minute) }

func poweredOn(r record.Record) record.Record { return r.Finished(time.Now()).Returned("", time.Now()) }

// describe returns each entry as its number and its second, or a question mark.
func (w *world) describe(entries []status.BMCEntry) string {
	var all []string
	for _, e := range entries {
		at := "?"
		if !e.Time.IsZero() {
			at = fmt.Sprint(e.Time.Sub(w.began).Seconds())
		}
		all = append(all, strings.TrimPrefix(e.Record[:2], "0")+"@"+at)
	}
	return strings.Join(all, " ")
}

func (w *world) shown() string {
	for _, h := range w.reader.Entries() {
		if h.Host == "c1.example.org" {
			return w.describe(h.Entries)
		}
	}
	return ""
}

func TestReaderReadsALogOnceInEachStageOfAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		story func(w *world)
		// want has the seconds of the readings.
		want string
	}{
		"the host stays off":   {(*world).fail, "8"},
		"the host returns":     {func(w *world) { w.fail(); w.change(poweredOn); w.comeBack() }, "8 128"},
		"its boot hangs":       {func(w *world) { w.fail(); w.change(poweredOn) }, "8 368"},
		"the third supervisor": {func(w *world) { w.do(func() { w.rank = 2 }); w.fail() }, "48"},
		"its record outlasts the boot": {func(w *world) {
			w.fail()
			w.change(func(r record.Record) record.Record { r.Power = record.ComputeRunning; return r })
			w.comeBack()
		}, "8 68"},
		"a power-on goes first": {func(w *world) {
			w.fence("c1", record.HasFailed)
			w.change(func(r record.Record) record.Record { return r.Finished(time.Now()).WithOwner("ctl1", time.Now()) })
			w.change(func(r record.Record) record.Record { return r.WithOwner("", time.Now()) })
		}, "62"},
		"slow BMCs are read one at a time": {func(w *world) {
			w.do(func() { w.delay = 15 * time.Second })
			w.fence("c2", record.HasFailed)
			w.fence("c3", record.HasFailed)
			w.fail()
		}, "8 23 38"},
		"a boot after a failure": {func(w *world) { w.reboot(record.HostFailed, time.Minute) }, "8"},
		"a clean reboot":         {func(w *world) { w.reboot(record.NoFailure, time.Minute) }, ""},
		"a cold start":           {func(w *world) { w.reboot(record.ClusterFailed, time.Minute) }, ""},
		"a silent BMC":           {func(w *world) { w.do(func() { w.err = errors.New("silent") }); w.fail() }, "8 68 128"},
		"no IPMI":                {func(w *world) { w.do(func() { w.err = bmc.ErrNoLog }); w.fail() }, "8"},
		"a shutdown":             {func(w *world) { w.fence("c1", record.HadLeft); w.wait(time.Minute); w.comeBack() }, ""},
		"a late boot":            {func(w *world) { w.fence("c1", record.WasLate) }, ""},
		"no cause yet":           {func(w *world) { w.fence("c1", record.CauseUnknown) }, ""},
	} {
		inWorld(t, name, func(w *world) {
			c.story(w)
			w.wait(time.Hour)
			if got := strings.Join(w.readings, " "); got != c.want {
				w.Errorf("readings at the seconds %q, want %q", got, c.want)
			}
		})
	}
}

func TestReaderKeepsTheEntriesAroundAFailure(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for name, c := range map[string]struct {
		story func(w *world)
		// want has the entries of each notification. The last ones are also those of the status.
		want []string
	}{
		"an entry before the failure, and one at the boot": {func(w *world) {
			w.log(kernelPanic, lookback+time.Second)
			w.log(memory, lookback-time.Second)
			w.fail()
			w.log(memory, 0)
			w.comeBack()
		}, []string{"2@-898", "2@-898 3@61"}},
		"a boot long after its failure": {func(w *world) {
			w.log(memory, 2*time.Hour)
			w.log(kernelPanic, 50*time.Minute)
			w.reboot(record.HostFailed, time.Hour)
		}, []string{"2@-2999"}},
		"nothing new at the boot": {func(w *world) { w.log(memory, 0); w.fail(); w.comeBack() }, []string{"1@1"}},
		"only old entries":        {func(w *world) { w.log(vendor, 0); w.log(kernelPanic, year); w.fail(); w.comeBack() }, nil},
		"an entry without a time": {func(w *world) { w.log(memory, year); w.log(vendor, 0); w.fail() }, []string{"2@?"}},
		"the boot sets the clock forward": {func(w *world) {
			w.log(kernelPanic, 0)
			w.fail()
			w.log(memory, 0)
			w.setClock(year)
			w.log(memory, 0)
			w.comeBack()
		}, []string{"1@1", "1@1 2@? 3@61"}},
		"the same with an empty log": {func(w *world) { w.fail(); w.log(memory, 0); w.setClock(year); w.comeBack() },
			[]string{"1@?"}},
		"the boot sets the clock back": {func(w *world) {
			w.log(kernelPanic, time.Hour)
			w.fail()
			w.setClock(-time.Hour)
			w.comeBack()
		}, nil},
		"the log is cleared": {func(w *world) {
			w.log(kernelPanic, 0)
			w.fail()
			w.do(func() { w.entries = nil })
			w.log(memory, 0)
			w.comeBack()
		}, []string{"1@1", "1@1 2@61"}},
		"the BMC answers only after the boot": {func(w *world) {
			w.log(memory, 0)
			w.do(func() { w.err = errors.New("silent") })
			w.fail()
			w.wait(time.Hour)
			w.do(func() { w.err = nil })
			w.comeBack()
		}, []string{"1@1"}},
		"it is silent after the boot": {func(w *world) {
			w.log(memory, 0)
			w.fail()
			w.do(func() { w.err = errors.New("silent") })
			w.comeBack()
		}, []string{"1@1"}},
		"too many": {func(w *world) {
			w.log(kernelPanic, 100*time.Second)
			for age := 9 * time.Second; age > 0; age -= time.Second {
				w.log(memory, age)
			}
			w.log(vendor, 0)
			w.fail()
			w.log(memory, 0)
			w.comeBack()
		}, []string{"1@-99 4@-6 5@-5 6@-4 7@-3 8@-2 9@-1 a@0"}},
		"the host is fenced again, an hour later": {func(w *world) {
			w.log(kernelPanic, 0)
			w.fail()
			w.change(poweredOn)
			w.wait(time.Hour)
			w.log(memory, 0)
			w.change(func(r record.Record) record.Record { return r.NextGeneration("", record.Stamp{At: time.Now()}) })
			w.change(func(r record.Record) record.Record { return r.WithCause(record.HasFailed) })
		}, []string{"1@1", "1@1 2@3721"}},
		"the host fails again soon after its return": {func(w *world) {
			w.log(kernelPanic, 0)
			w.fail()
			w.comeBack()
			w.log(memory, 0)
			w.fail()
		}, []string{"1@1", "2@121"}},
		"the supervisor restarts twice": {func(w *world) {
			restart := func() { w.stop(); w.start(); w.wait(time.Minute) }
			w.log(kernelPanic, 0)
			w.fail()
			restart()
			w.log(memory, 0)
			w.comeBack()
			w.log(memory, 0)
			restart()
		}, []string{"1@1", "1@1 2@121"}},
	} {
		inWorld(t, name, func(w *world) {
			c.story(w)
			if !slices.Equal(w.news, c.want) {
				w.Errorf("notified of %q, want %q", w.news, c.want)
			}
			if len(c.want) > 0 && w.shown() != c.want[len(c.want)-1] {
				w.Errorf("status shows %q, want the last of %q", w.shown(), c.want)
			}
		})
	}
}

func TestReaderJournalsWhyItHasNoEntries(t *testing.T) {
	for want, err := range map[status.BMCLogState]error{
		status.BMCRead: nil, status.BMCUnreadable: errors.New("no\x1b answer"), status.BMCUnsupported: bmc.ErrNoLog,
	} {
		inWorld(t, string(want), func(w *world) {
			w.do(func() { w.err = err })
			w.fail()
			events, _, _ := event.ReadJournal(w.dir)
			if len(events) != 1 {
				w.Fatalf("the journal has %+v, want one event", events)
			}
			log := events[0].BMCLog
			if log.State != want || (log.Error == "") != (err == nil) || strings.Contains(log.Error, "\x1b") {
				w.Errorf("the journal has %+v, want the state %s, and a clean text of the error", log, want)
			}
		})
	}
}

func TestReaderForgetsAFailureAfterADayAndItsRecord(t *testing.T) {
	inWorld(t, "a host that stays off", func(w *world) {
		w.log(kernelPanic, 0)
		w.fail()
		w.wait(status.FailedWithin)
		if w.shown() == "" {
			w.Error("the entry is gone before the record")
		}
		w.comeBack()
		if w.shown() != "" || len(w.readings) != 2 {
			w.Errorf("status shows %q after the readings %v, want nothing after two", w.shown(), w.readings)
		}
	})
}
