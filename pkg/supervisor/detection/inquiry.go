package detection

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file decides about one host that has fallen silent.

const (
	// inquiryTime limits an inquiry. Pacemaker's monitor has failed by then, or is about to.
	inquiryTime = cluster.MaxReportDelay - instancemonitor.SilenceTime
	// maxQueries is how many hosts' BMCs are asked at a time. A switch's failure silences all of its hosts.
	maxQueries = 4
)

// Cluster is what an inquiry needs of Pacemaker and the BMCs. Its methods are called concurrently, and the last three only
// after Connections has succeeded.
type Cluster interface {
	// Connections returns, by node, the connections of the remote nodes that run on a controller and have not failed.
	Connections(ctx context.Context, controller string) (map[string]Connection, error)
	// Power asks a node's power devices. HasCrashed is bmc.HasCrashed.
	Power(ctx context.Context, node string) cluster.PowerStatus
	HasCrashed(ctx context.Context, node string) bool
	// FailConnection tells Pacemaker that a node's connection has failed on a controller.
	FailConnection(ctx context.Context, node, controller string) error
}

// Connection is what the cluster shows of a remote node's connection.
type Connection struct {
	HasQuorum bool
	// IsMonitored is true if Pacemaker manages the connection, and would fence the node if its monitor failed.
	IsMonitored bool
	// SparesSilent is true if the rules of package sparing decide about that fencing.
	SparesSilent bool
	// IsLeaving is true if the node has announced a clean shutdown.
	IsLeaving bool
	Vetoes    permit.Vetoes
}

// whyNotFailable returns why the connection must be left to Pacemaker, or "".
func (c Connection) whyNotFailable() string {
	switch {
	case !c.HasQuorum:
		return "this controller has no quorum"
	case c.IsLeaving:
		return "it is shutting down"
	case !c.IsMonitored:
		return "the cluster does not monitor its connection, or would not fence it"
	case !c.SparesSilent: // only those rules spare many hosts that crash together
		return "sparing is off for it"
	}
	return c.Vetoes.Against(permit.FailConnection).String()
}

// inquire has Pacemaker fence a node that has fallen silent, if it is dead.
func (d *Detector) inquire(ctx context.Context, node string) {
	if !d.mayFail(ctx, node) {
		return
	}
	log := d.Log.WithField("host", node)
	evidence := d.askBMC(ctx, node)
	if evidence == "" {
		log.Info("the host has fallen silent, and its BMC does not show that it is dead: it is left to Pacemaker's monitor")
		return
	}
	// An operator, or Pacemaker itself, may have acted while the BMC was asked.
	if !d.mayFail(ctx, node) {
		return
	}
	log.Warnf("the host has fallen silent, and %s: telling Pacemaker that its connection has failed", evidence)
	if err := d.Cluster.FailConnection(ctx, node, d.Controller); err != nil {
		log.Warn(err)
	}
}

// mayFail reads the cluster. It logs why not, unless the connection is another controller's matter.
func (d *Detector) mayFail(ctx context.Context, node string) bool {
	connection, runsHere, err := d.connectionOf(ctx, node)
	whyNot := connection.whyNotFailable()
	switch {
	case ctx.Err() != nil, err == nil && !runsHere:
		return false
	case err != nil:
		whyNot = err.Error()
	case whyNot == "" && !d.HasSaidOn(node):
		whyNot = "its BMC has not reported the power as on while it was answering"
	}
	if whyNot != "" {
		d.Log.WithField("host", node).Infof("the host has fallen silent, and is left to Pacemaker: %s", whyNot)
	}
	return whyNot == ""
}

func (d *Detector) connectionOf(ctx context.Context, node string) (_ Connection, runsHere bool, _ error) {
	read := d.reads.DoChan("", func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), inquiryTime) // it outlasts a host that answers
		defer cancel()
		return d.Cluster.Connections(ctx, d.Controller)
	})
	select {
	case result := <-read:
		connection, runsHere := result.Val.(map[string]Connection)[node]
		return connection, runsHere, result.Err
	case <-ctx.Done():
		return Connection{}, false, ctx.Err()
	}
}

// askBMC returns the evidence that a node is dead, as a clause about it, or "".
func (d *Detector) askBMC(ctx context.Context, node string) string {
	select {
	case d.queries <- struct{}{}:
		defer func() { <-d.queries }()
	case <-ctx.Done():
		return ""
	}
	switch power := d.Cluster.Power(ctx, node); {
	case power == cluster.ReportedOff:
		return "its BMC reports the power as off"
	case power == cluster.ReportedOn && d.Cluster.HasCrashed(ctx, node):
		return "its BMC has logged a crash"
	}
	return ""
}
