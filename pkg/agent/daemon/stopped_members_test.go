package daemon

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// membersSite is a supervisor's process beside the controller ctl2.
type membersSite struct {
	fakeCluster
	*snapshots
	stopped, maintenance []string
	silent               bool
	events               []string
}

func startMembersSite(ctx context.Context, stopped ...string) *membersSite {
	c := &membersSite{stopped: stopped}
	c.snapshots = &snapshots{
		supervisorState: &c.fakeCluster,
		census: func() (census *status.Census) {
			c.do(func() { census = &status.Census{Maintenance: c.maintenance} })
			return census
		},
		disarmed: func(context.Context) (all []record.Disarmed, _ error) {
			c.do(func() { all = c.fakeCluster.disarmed })
			return all, nil
		},
		quorum: func(context.Context) (bool, error) { return true, nil },
		asked:  func(context.Context) []status.Host { return nil },
		members: stoppedMembers{query: func(context.Context) (nodes []string, known bool) {
			c.do(func() {
				c.queries++
				if !c.silent {
					nodes, known = c.stopped, true
				}
			})
			return nodes, known
		}},
	}
	announcer := event.Announcer{Notify: func(n event.Notification) {
		c.do(func() { c.events = append(c.events, fmt.Sprint(n.Name, " ", n.Host)) })
	}}
	go c.run(ctx)
	go func() {
		for range loop.Every(ctx, announceInterval, loop.AfterInterval) {
			announcer.Observe(c.Snapshot(), "", time.Now())
		}
	}()
	return c
}

// after makes a change, of which the supervisor gets a notice, and returns the events of the time that follows.
func (c *membersSite) after(change func(), d time.Duration) (events string) {
	c.do(func() { change(); c.events, c.queries = nil, 0 })
	c.stale.Store(true)
	synctest.Sleep(d)
	c.do(func() { events = strings.Join(c.events, ", ") })
	return events
}

func TestAControllerWithoutPacemakerIsReportedOnlyIfThatLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const briefly = timing.NormalBoot - time.Second
		c := startMembersSite(t.Context(), "ctl2")
		stop, start := func() { c.stopped = []string{"ctl2"} }, func() { c.stopped = nil }
		for _, step := range []struct {
			name   string
			change func()
			lasts  time.Duration
			want   string
		}{
			{"the cluster starts", func() {}, briefly, ""},
			{"ctl2 has joined", start, 2 * time.Minute, ""},
			{"an ordinary stop", stop, briefly, ""},
			{"corosync has stopped too", start, time.Hour, ""},
			{"another stop", stop, 2 * time.Minute, ""},
			{"the cluster does not tell", func() { c.silent = true }, time.Hour, ""},
			{"it has lasted", func() { c.silent = false }, 2 * time.Minute, "unprotected ctl2"},
			{"silence ends nothing", func() { c.silent = true }, time.Hour, ""},
			{"it still lasts", func() { c.silent = false }, time.Hour, ""},
			{"Pacemaker is back", start, 2 * time.Minute, "cleared ctl2"},
		} {
			if got := c.after(step.change, step.lasts); got != step.want {
				t.Errorf("%s: events: got %q, want %q", step.name, got, step.want)
			}
		}
	})
}

func TestAControllerWithoutPacemakerIsFoundWithoutANotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startMembersSite(t.Context())
		c.after(func() {}, time.Hour)
		c.do(func() {
			if limit := int(time.Hour/idleRefreshInterval) + 1; c.queries > limit {
				t.Errorf("queries in an idle hour: got %d, want at most %d", c.queries, limit)
			}
			c.stopped = []string{"ctl2"}
		})
		time.Sleep(idleRefreshInterval + timing.NormalBoot + membersInterval)
		got := c.Snapshot().Hosts
		if len(got) != 1 || got[0].Cause != status.NotMonitored || got[0].NeedsOperator(time.Now()) {
			t.Errorf("entries: got %+v, want a warning for ctl2", got)
		}
	})
}

func TestAControllerWithoutPacemakerIsNoWarningDuringAMaintenance(t *testing.T) {
	disarm := func(host string) func(*membersSite) {
		return func(c *membersSite) { c.fakeCluster.disarmed = []record.Disarmed{{Host: host}} }
	}
	for want, begin := range map[string]func(*membersSite){
		"maintenance *":                disarm(record.AllHosts),
		"maintenance ctl2":             disarm("ctl2"),
		"maintenance ctl2.example.org": func(c *membersSite) { c.maintenance = []string{"ctl2.example.org"} },
	} {
		synctest.Test(t, func(t *testing.T) {
			c := startMembersSite(t.Context(), "ctl2")
			if got := c.after(func() { begin(c) }, time.Hour); got != want {
				t.Errorf("events: got %q, want %q", got, want)
			}
		})
	}
}
