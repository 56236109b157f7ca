// Package depart parks a compute host, on that host, just before its pacemaker_remote stops. Pacemaker then does not
// fence it for leaving. Package parking explains the ban, and lifts it when the host is back.
//
// It is an ExecStop of pacemaker_remote, and no unit of its own. So it runs exactly when the daemon stops, and never
// because our package changes.
package depart

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

const (
	// AnswerTimeout is how far into a shutdown Run waits for a silent cluster. A host that leaves unparked counts as
	// failed, so it waits nearly until systemd forces the shutdown.
	AnswerTimeout = 25 * time.Minute
	// closedTimeout is for how long Run then hears only that the cluster is not connected before it believes that. A
	// controller that takes the connection over needs less, also if the silent one is fenced first.
	closedTimeout = 5 * time.Minute
	// disconnectPoll is the interval at which Run checks the connection.
	disconnectPoll = 200 * time.Millisecond
	// reconnectPoll is the pause between its attempts to reach a cluster that was silent.
	reconnectPoll = time.Second
	// noticeInterval is how often it repeats what it waits for, because other lines scroll over a console.
	noticeInterval = time.Minute
)

// Host is what a remote node can do to park itself. cluster.Parking has the contracts.
type Host interface {
	View(ctx context.Context) (cluster.View, error)
	CanUnpark(ctx context.Context, view cluster.View) (bool, error)
	OwnNode(ctx context.Context, token string) (string, error)
	Announce(ctx context.Context, node string, why cluster.Departure) (refused bool, err error)
	Link(ctx context.Context) cluster.Link
	Peers() ([]string, error)
}

// ErrNotConnected means that the cluster has no connection to this host, so that there is nothing to announce.
var ErrNotConnected = errors.New("the cluster is not connected to this host")

// errFullMember is a refusal that no wait ends.
var errFullMember = errors.New("it is a full member of the cluster, and needs no parking")

// Leave describes one call of Run.
type Leave struct {
	Why cluster.Departure
	// Token is unique to the call.
	Token string
	// ShutdownAge is how long the machine has been shutting down, for example to end its guests; zero if it is not.
	ShutdownAge time.Duration
	// Notify is told what Run waits for.
	Notify func(string)
}

// Run parks this host, and returns its node's name when the cluster has disconnected. After an error, a supervisor
// may still park the host.
func Run(ctx context.Context, h Host, l Leave) (string, error) {
	node, view, err := awaitCluster(ctx, h, l)
	if err != nil {
		return node, err
	}
	ctx, cancel := context.WithTimeout(ctx, timing.DepartTimeout)
	defer cancel()
	// In maintenance mode the cluster keeps the connection, and takes its end for a clean stop.
	staysConnected := view.MaintenanceMode || view.Nodes[node].MaintenanceMode
	// After the ban, no tool of Pacemaker's may run here. A client that connects just as the cluster stops the
	// connection crashes pacemaker-controld (remote_config_check, seen on 3.0.0), and that controller is fenced.
	peers, err := h.Peers()
	if err == nil && len(peers) == 0 {
		err = errors.New("the cluster is not connected to the port of PCMK_remote_port")
	}
	if err != nil {
		return node, err
	}
	refusals := make(chan error, 1)
	go func() {
		if refused, err := h.Announce(ctx, node, l.Why); refused || staysConnected {
			refusals <- err
		}
	}()
	for range loop.Every(ctx, disconnectPoll, loop.AfterInterval) {
		select {
		case err := <-refusals:
			return node, err
		default:
		}
		now, err := h.Peers()
		if err == nil && !slices.ContainsFunc(now, func(peer string) bool { return slices.Contains(peers, peer) }) {
			return node, nil
		}
	}
	return node, fmt.Errorf("the cluster has not disconnected from %s within %v", node, timing.DepartTimeout)
}

// awaitCluster is prepareDeparture, repeated if the connection is silent. Another controller connects once the silent
// one is fenced or back, if not before. Until the cluster has settled, the connection may be closed, and any check may
// fail. The wait ends early if the connection stays closed: the silent query may only have been slow.
func awaitCluster(ctx context.Context, h Host, l Leave) (node string, view cluster.View, err error) {
	deadline := time.Now().Add(max(AnswerTimeout-l.ShutdownAge, timing.DepartTimeout))
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	link := h.Link(ctx)
	if link == cluster.LinkClosed {
		return "", view, ErrNotConnected
	}
	problem := errors.New("its controller does not answer")
	if link == cluster.LinkOpen {
		node, view, err = prepareDeparture(ctx, h, l.Token)
		if err == nil || h.Link(ctx) != cluster.LinkSilent { // the controller may have failed just now
			return node, view, err
		}
	}
	var noticeAt, closedSince time.Time
waiting:
	for ctx.Err() == nil && time.Now().Before(deadline) {
		if !time.Now().Before(noticeAt) {
			l.Notify(fmt.Sprintf("waiting up to %v for a controller to park this host, so that it is not fenced and "+
				"evacuated: %v", time.Until(deadline).Round(time.Second), problem))
			noticeAt = time.Now().Add(noticeInterval)
		}
		node, view, err = prepareDeparture(ctx, h, l.Token)
		if err == nil || errors.Is(err, errFullMember) {
			return node, view, err
		}
		if ctx.Err() == nil {
			problem = err
		}
		switch {
		case h.Link(ctx) != cluster.LinkClosed:
			closedSince = time.Time{}
		case closedSince.IsZero():
			closedSince = time.Now()
		case time.Since(closedSince) >= closedTimeout:
			problem = fmt.Errorf("no controller has connected to it for %v", closedTimeout)
			break waiting
		}
		loop.Sleep(ctx, reconnectPoll)
	}
	l.Notify("giving up: this host leaves unparked, and may be fenced and evacuated")
	return node, view, problem
}

// prepareDeparture returns this host's node and a view, or an error if the host may not be parked now.
func prepareDeparture(ctx context.Context, h Host, token string) (node string, view cluster.View, err error) {
	if node, err = h.OwnNode(ctx, token); err != nil {
		return "", view, fmt.Errorf("find this host's name in the cluster: %w", err)
	}
	if view, err = h.View(ctx); err != nil {
		return node, view, err
	}
	if !view.Nodes[node].Remote {
		return node, view, fmt.Errorf("%s: %w", node, errFullMember)
	}
	return node, view, cluster.CheckParkable(ctx, h.CanUnpark, view)
}

// DepartureOf returns why a host leaves, given the output of 'systemctl list-jobs'.
func DepartureOf(jobs string) cluster.Departure {
	for field := range strings.FieldsSeq(jobs) {
		switch field {
		case "reboot.target", "kexec.target", "soft-reboot.target":
			return cluster.Rebooting
		}
	}
	return cluster.Left
}

// IsShuttingDown reports whether the machine shuts down or reboots, given the output of 'systemctl list-jobs'.
func IsShuttingDown(jobs string) bool {
	return slices.Contains(strings.Fields(jobs), "shutdown.target")
}
