// Package detection tells Pacemaker at once that a compute host is dead. Pacemaker's own monitor needs ten seconds.
//
//	keepalive connection falls silent -> may this controller act? -> ask the BMC -> may it still? -> crm_resource --fail
//
// Silence is only the reason to ask. The evidence is a BMC that reports the power as off, or has just logged a crash.
// Pacemaker then begins its usual fencing, about which package sparing decides. Any error or doubt leaves the host to
// Pacemaker's monitor.
package detection

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sync/singleflight"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// hostsInterval is how often the connections follow Options.Nodes.
	hostsInterval = 2 * time.Second
	// reconnectInterval is the pause before a host that has had a connection gets the next. Its monitor cannot notice
	// another silence until then. retryInterval is the pause if a host may have no monitor.
	reconnectInterval, retryInterval = time.Second, 10 * time.Second
)

// Options are the dependencies of a Detector.
type Options struct {
	// Controller is the name of this node.
	Controller string
	// Nodes returns the compute hosts. HasSaidOn reports whether a node's power devices have said "on" while it was
	// answering. Neither sends a query.
	Nodes     func() []instancemonitor.Node
	HasSaidOn func(node string) bool
	// Connect is instancemonitor.Monitors.Keepalive.
	Connect func(context.Context, instancemonitor.Node) (instancemonitor.Keepalive, error)
	Cluster Cluster
	Log     *logrus.Entry
}

// Detector keeps a keepalive connection to each host's monitor. That also lets a monitor notice that it is cut off, so
// full members get one too.
type Detector struct {
	Options
	// queries has an element for each host whose BMC is being asked.
	queries chan struct{}
	// reads lets the hosts that fall silent together share a read of the cluster.
	reads singleflight.Group
	tasks sync.WaitGroup
}

// New returns a Detector that is ready to Run.
func New(o Options) *Detector { return &Detector{Options: o, queries: make(chan struct{}, maxQueries)} }

// Run watches the hosts until ctx ends. It closes its connections, which a monitor does not take for a silence.
func (d *Detector) Run(ctx context.Context) {
	defer d.tasks.Wait()
	watches := map[string]watch{}
	for range loop.Every(ctx, hostsInterval, loop.Immediately) {
		nodes := map[string]instancemonitor.Node{}
		for _, node := range d.Nodes() {
			nodes[node.Name] = node
		}
		for name, w := range watches {
			if !w.covers(nodes[name]) {
				w.stop()
				delete(watches, name)
			}
		}
		for name, node := range nodes {
			if _, isWatched := watches[name]; !isWatched {
				ctx, stop := context.WithCancel(ctx)
				watches[name] = watch{node, stop}
				d.tasks.Go(func() { d.keepConnected(ctx, node) })
			}
		}
	}
}

// watch is a call of keepConnected.
type watch struct {
	node instancemonitor.Node
	stop context.CancelFunc
}

// covers reports whether the watch has a node's address. A node's name in Nova is empty while Nova is unavailable.
func (w watch) covers(node instancemonitor.Node) bool {
	node.Host = cmp.Or(node.Host, w.node.Host)
	return node == w.node
}

// keepConnected begins an inquiry each time that a node's connection falls silent. Any answer of the node ends it.
func (d *Detector) keepConnected(ctx context.Context, node instancemonitor.Node) {
	endInquiry, hasMonitor := func() {}, false
	for pause := time.Duration(0); loop.Sleep(ctx, pause); {
		connection, err := d.Connect(ctx, node)
		if !errors.Is(err, instancemonitor.ErrSilent) {
			endInquiry()
			hasMonitor = err == nil
		}
		if err == nil && errors.Is(connection.Wait(ctx), instancemonitor.ErrFellSilent) {
			inquiry, end := context.WithTimeout(ctx, inquiryTime)
			endInquiry = end
			d.tasks.Go(func() {
				defer end()
				d.inquire(inquiry, node.Name)
			})
		}
		pause = retryInterval
		if hasMonitor {
			pause = reconnectInterval
		}
	}
}
