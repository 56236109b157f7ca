package daemon

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// crashingHost is Nova and the records, for a host that fails again and again.
type crashingHost struct {
	mu          sync.Mutex
	evacuations []nova.Migration
	entries     []status.Host
	err         error
	lists       int
}

func (c *crashingHost) do(change func()) { c.mu.Lock(); defer c.mu.Unlock(); change() }

func (c *crashingHost) Skew() nova.Skew { return nova.Skew{} }

func (c *crashingHost) RecentEvacuations(context.Context, time.Duration) (all []nova.Migration, err error) {
	c.do(func() { all, err, c.lists = slices.Clone(c.evacuations), c.err, c.lists+1 })
	return all, err
}

func (c *crashingHost) status() (entries []status.Host) {
	c.do(func() { entries = c.entries })
	return entries
}

func (c *crashingHost) fail() {
	c.evacuations = append(c.evacuations, nova.Migration{Source: "c1", Status: nova.StatusDone, Created: time.Now()})
	c.entries = []status.Host{{Host: "c1", Phase: record.Evacuated, Since: time.Now(), Counts: record.Counts{Done: 1}}}
}

func (c *crashingHost) boot() {
	last := &c.evacuations[len(c.evacuations)-1]
	last.Status, last.Updated, c.entries = nova.StatusCompleted, time.Now(), nil
}

func TestAHostIsUnstableFromItsThirdEvacuationUntilOneIsOld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &crashingHost{}
		logger, _ := logtest.NewNullLogger()
		w := &failureWatch{nova: c, within: 3 * time.Hour, log: logrus.NewEntry(logger)}
		go w.run(t.Context(), c.status)
		time.Sleep(time.Second)
		for _, step := range []struct {
			name       string
			change     func()
			lasts      time.Duration
			isUnstable bool
			lists      int
		}{
			{"idle", func() {}, 50 * time.Minute, false, 0},
			{"the first failure", c.fail, time.Minute, false, 1}, {"its boot", c.boot, time.Minute, false, 1},
			{"the second", c.fail, time.Minute, false, 1}, {"its boot", c.boot, time.Minute, false, 1},
			{"the third", c.fail, time.Minute, true, 1},
			{"Nova fails", func() { c.boot(); c.err = errors.New("down") }, time.Minute, true, 4},
			{"Nova is back", func() { c.err = nil }, 170 * time.Minute, true, 3},
			{"the first is old", func() {}, 5 * time.Minute, false, 0},
		} {
			c.do(func() { step.change(); c.lists = 0 })
			time.Sleep(step.lasts)
			got := w.unstableHosts(nil)
			c.do(func() {
				if (len(got) == 1) != step.isUnstable || c.lists != step.lists {
					t.Errorf("%s: got %+v after %d lists, want unstable: %v after %d", step.name, got, c.lists, step.isUnstable, step.lists)
				}
			})
			if got := w.unstableHosts(&status.Census{Names: []string{"c2"}}); len(got) > 0 {
				t.Errorf("%s: another cluster: got %+v, want nothing", step.name, got)
			}
		}
	})
}
