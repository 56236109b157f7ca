// Package vetoes gathers the operators' vetoes of a host, from the cluster, the records and the settings. Package permit
// says what each prevents.
package vetoes

import (
	"cmp"
	"context"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/supervisor/hostmonitor"
)

// Cluster is the part of Pacemaker that a Reader queries.
type Cluster interface {
	Coverage(ctx context.Context) (cluster.Coverage, error)
}

// Findings is the part of *findings.Latest that a Reader uses.
type Findings interface {
	Account() hostmonitor.Account
}

// Windows is the part of *windows.Keeper that a Reader uses.
type Windows interface {
	RepairWindow(ctx context.Context, r record.Record) (record.MaintenanceNote, error)
}

// Reader reads the vetoes. It is safe for concurrent use.
type Reader struct {
	Settings settings.Settings
	Facts    *facts.Facts
	Findings Findings
	Windows  Windows
	// Disarmed returns the windows that bind this supervisor.
	Disarmed func(ctx context.Context) ([]record.Disarmed, error)
	// Cluster is queried only if ChecksConnections.
	Cluster           Cluster
	ChecksConnections bool
	// OnMissedChange is called if Read finds a veto of which the supervisor should have known.
	OnMissedChange func()
}

// Of returns the vetoes of r's host as they were last seen. It sends no query.
func (v *Reader) Of(r record.Record) permit.Vetoes {
	node := r.NodeName()
	monitored := v.Findings.Account().Vetoes[node] & (permit.Disarmed | permit.ConnectionStopped | permit.Disabled)
	return lifecycle.VetoesOf(r, v.Settings, permit.OfView(v.Facts.Views.Last(), node)|monitored)
}

// Read reads the vetoes of r's host afresh. host is its name in Nova.
func (v *Reader) Read(ctx context.Context, r record.Record, host string) (permit.Vetoes, error) {
	if _, err := v.Windows.RepairWindow(ctx, r); err != nil { // only this poll's services may show a lost maintenance
		return permit.None, err
	}
	disarmed, err := v.Disarmed(ctx)
	if err != nil {
		return permit.None, err
	}
	vetoes := permit.Disarmed.If(!lifecycle.WhyDisarmed(disarmed, r, host).IsZero())
	if v.ChecksConnections {
		coverage, err := v.Cluster.Coverage(ctx)
		if err != nil {
			return permit.None, err
		}
		vetoes |= permit.OfConnection(coverage.Nodes[r.NodeName()].Connection)
	}
	if vetoes != permit.None { // the decision has got this far, so the monitor has missed a change
		v.OnMissedChange()
	}
	return vetoes, nil
}

// ReadOfHost reads the vetoes of a host without a record afresh. host is its name in Nova.
func (v *Reader) ReadOfHost(ctx context.Context, host string) (permit.Vetoes, error) {
	view, err := v.Facts.ViewNow(ctx)
	if err != nil {
		return permit.None, err
	}
	services, err := v.Facts.Services(ctx)
	if err != nil {
		return permit.None, err
	}
	directory, plugs := v.Facts.Directory(services), v.Findings.Account().Plugs
	own := record.Record{Host: host} // it may be outside the cluster
	for node := range view.Nodes {
		r := record.Record{Host: cmp.Or(plugs[node], node), Node: node}
		if m := directory.Of(r); m.State == hostname.Unique && m.Service.Host == host {
			own = r
		}
	}
	vetoes, err := v.Read(ctx, own, host)
	return vetoes | permit.OfView(view, own.NodeName()), err
}

// ControlsPower reports whether the power-on of r's host is left to the supervisors, by themselves or on an operator's
// request. Under a veto it is not, and somebody else may power it on at any moment.
func (v *Reader) ControlsPower(r record.Record) bool {
	return v.Facts.IsSwitchable(r.NodeName()) && v.Of(r).Allow(permit.PowerOn)
}

// CanReturn reports whether instances can expect r's host to return to service after its evacuation.
func (v *Reader) CanReturn(r record.Record) bool {
	return v.ControlsPower(r) && v.Of(r).Allow(lifecycle.PowerOnAction(r)) && !r.FailedToBoot()
}
