// Package earshot tells a supervisor that reaches no instance monitor whether another supervisor reaches one. The fault
// is then its own controller's, such as a firewall or another key, and it cannot move a shared disk.
//
// Each supervisor publishes cluster.HeardMonitors. One of 0.9.0 does not, and so never counts as reaching a monitor.
package earshot

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// roundInterval is that of the monitors' reports. A round sends no query unless something is amiss or has changed.
	roundInterval = 10 * time.Second
	// readInterval is how often a supervisor that reaches no monitor reads the lists. A site may have no monitors at all.
	readInterval = 30 * time.Second
)

// Comparer compares this supervisor with the others. Set its exported fields before calling Run.
type Comparer struct {
	// Node is this supervisor's controller.
	Node  string
	Lists cluster.Lists
	// Reports returns the monitors' latest reports, and View the latest view of the cluster. Neither sends a query.
	Reports func() disks.Reports
	View    func() cluster.View
	Now     func() time.Time
	Log     *logrus.Entry

	// others are the controllers that have published a monitor, at readAt.
	others atomic.Pointer[[]string]
	readAt time.Time
	// published is whether this supervisor's list has a monitor. It is nil at first: the list outlasts a supervisor.
	published *bool
}

// Run compares until ctx ends. Call it once the monitors have been asked.
func (c *Comparer) Run(ctx context.Context) {
	var failures loop.FailureLog
	for range loop.Every(ctx, roundInterval, loop.Immediately) {
		if err := c.round(ctx); ctx.Err() == nil {
			failures.Observe(err, c.Log, "compare which supervisors reach the instance monitors")
		}
	}
}

// Better returns the controller of a live supervisor that reaches a monitor, while this one reaches none. Otherwise it
// returns "". It sends no query, and is safe for concurrent use.
func (c *Comparer) Better() string {
	others := c.others.Load()
	if others == nil || len(c.heard()) > 0 {
		return ""
	}
	view := c.View()
	for _, node := range *others {
		if node != c.Node && view.Supervisors[node] && view.Nodes[node].Live() {
			return node
		}
	}
	return ""
}

// heard returns the first host whose monitor has answered, or nothing.
func (c *Comparer) heard() []string {
	reports := c.Reports()
	for _, host := range slices.Sorted(maps.Keys(reports)) {
		if reports[host].Answers {
			return []string{host}
		}
	}
	return nil
}

func (c *Comparer) round(ctx context.Context) error {
	heard := c.heard()
	hears := len(heard) > 0
	if c.published == nil || *c.published != hears {
		c.published = nil // a write that fails may have taken effect
		if err := c.Lists.Publish(ctx, cluster.HeardMonitors, heard); err != nil {
			return err
		}
		c.published = &hears
	}
	if hears {
		c.others.Store(nil)
		return nil
	}
	if c.others.Load() != nil && c.Now().Sub(c.readAt) < readInterval {
		return nil
	}
	lists, err := c.Lists.Published(ctx, cluster.HeardMonitors)
	if err != nil {
		return err
	}
	maps.DeleteFunc(lists, func(_ string, hosts []string) bool { return len(hosts) == 0 })
	c.others.Store(new(slices.Sorted(maps.Keys(lists))))
	c.readAt = c.Now()
	return nil
}
