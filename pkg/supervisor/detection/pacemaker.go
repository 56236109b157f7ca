package detection

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// Pacemaker is the Cluster of which this machine is a full member. Its zero value is ready for use.
type Pacemaker struct {
	// config is that of the last Connections.
	config atomic.Pointer[cib.Config]
}

// Connections implements Cluster.
func (p *Pacemaker) Connections(ctx context.Context, controller string) (map[string]Connection, error) {
	var s state
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { s.config, err = cluster.ReadConfig(ctx); return err })
	group.Go(func() (err error) { s.view, s.resources, err = cluster.Pacemaker{}.Snapshot(ctx); return err })
	group.Go(func() (err error) { s.records, s.windows, err = store.Pacemaker{}.All(ctx); return err })
	if err := group.Wait(); err != nil {
		return nil, err
	}
	p.config.Store(&s.config)
	return s.connectionsOn(controller), nil
}

// Power implements Cluster.
func (p *Pacemaker) Power(ctx context.Context, node string) cluster.PowerStatus {
	return bmc.AskPower(ctx, *p.config.Load(), node)
}

// HasCrashed implements Cluster.
func (p *Pacemaker) HasCrashed(ctx context.Context, node string) bool {
	return bmc.HasCrashed(ctx, *p.config.Load(), node)
}

// FailConnection implements Cluster.
func (*Pacemaker) FailConnection(ctx context.Context, node, controller string) error {
	if _, _, err := tools.Run(ctx, 0, "crm_resource", "--fail", "--resource", node, "--node", controller); err != nil {
		return fmt.Errorf("fail the connection to %s: %w", node, err)
	}
	return nil
}

// state holds the answers of the cluster.
type state struct {
	config cib.Config
	view   cluster.View
	// resources show whether a connection is managed also where a rule decides that, as in package reconnect.
	resources []cluster.Resource
	records   []record.Stored
	windows   []record.Disarmed
}

func (s state) connectionsOn(controller string) map[string]Connection {
	coverage, connections := cluster.CoverageOf(s.config), map[string]Connection{}
	for _, r := range s.resources {
		cover := coverage.Nodes[r.ID]
		runsHere := r.Active && !r.Failed && slices.Equal(r.Nodes, []string{controller})
		if !runsHere || cover.Connection.State != cluster.Connected || s.view.Nodes[r.ID].Unclean {
			continue
		}
		connections[r.ID] = Connection{
			HasQuorum:    s.view.Quorum,
			IsMonitored:  r.Managed && !coverage.FencingOff && s.monitorFences(r.ID),
			SparesSilent: cover.SparesSilent,
			IsLeaving:    cover.Connection.IsParked(),
			Vetoes:       s.vetoesOf(r.ID, cover),
		}
	}
	return connections
}

// monitorFences reports whether a connection has a recurring monitor, whose failure gets Pacemaker's default response.
// A reported failure gets that one, whatever the monitor's on-fail is.
func (s state) monitorFences(node string) bool {
	connection, _ := s.config.Primitive(node)
	return slices.ContainsFunc(connection.Operations, func(op cib.Operation) bool {
		interval, _ := cib.Duration(op.Interval)
		hasDefaultResponse := op.OnFail == "" && s.config.OpDefaults["on-fail"] == ""
		return op.Name == "monitor" && interval > 0 && !op.Disabled && hasDefaultResponse
	})
}

func (s state) vetoesOf(node string, cover cluster.Cover) permit.Vetoes {
	_, isDisarmed := hostname.Disarmed(s.windows, record.Record{Host: cover.Plug, Node: node}, "")
	isHeld := slices.ContainsFunc(s.records, func(r record.Stored) bool { return r.NodeName() == node && r.OnHold() })
	return permit.OfView(s.view, node) | permit.OfConnection(cover.Connection) | permit.Disarmed.If(isDisarmed) |
		permit.Held.If(isHeld)
}
