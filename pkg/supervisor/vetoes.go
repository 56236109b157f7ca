package supervisor

import (
	"cmp"
	"context"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
	"github.com/nova-evac/nova-evac/pkg/recovery/permit"
)

// This file gathers the operators' vetoes. Package permit says what each prevents.

// vetoesOf returns the vetoes of r's host as they were last seen. It sends no query.
func (s *Supervisor) vetoesOf(r record.Record) permit.Vetoes {
	node := r.NodeName()
	monitored := s.account().Vetoes[node] & (permit.Disarmed | permit.ConnectionStopped | permit.Disabled)
	return lifecycle.VetoesOf(r, s.Settings, permit.OfView(s.facts.Views.Last(), node)|monitored)
}

// readVetoes runs QueryVetoes. host is the name of r's host in Nova.
func (s *Supervisor) readVetoes(ctx context.Context, r record.Record, host string) (permit.Vetoes, error) {
	if _, err := s.windows.RepairWindow(ctx, r); err != nil { // only this poll's services may show a lost maintenance
		return permit.None, err
	}
	disarmed, err := s.role.disarmed(ctx)
	if err != nil {
		return permit.None, err
	}
	vetoes := permit.Disarmed.If(!lifecycle.WhyDisarmed(disarmed, r, host).IsZero())
	if s.does(Accounting) {
		coverage, err := s.Cluster.Coverage(ctx)
		if err != nil {
			return permit.None, err
		}
		vetoes |= permit.OfConnection(coverage.Nodes[r.NodeName()].Connection)
	}
	if vetoes != permit.None { // the decision has got this far, so the monitor has missed a change
		s.changed()
	}
	return vetoes, nil
}

// readVetoesOf reads the vetoes of a host without a record afresh. host is its name in Nova.
func (s *Supervisor) readVetoesOf(ctx context.Context, host string) (permit.Vetoes, error) {
	view, err := s.facts.ViewNow(ctx)
	if err != nil {
		return permit.None, err
	}
	services, err := s.Nova.Services(ctx)
	if err != nil {
		return permit.None, err
	}
	directory, plugs := s.facts.Directory(services), s.account().Plugs
	own := record.Record{Host: host} // it may be outside the cluster
	for node := range view.Nodes {
		r := record.Record{Host: cmp.Or(plugs[node], node), Node: node}
		if m := directory.Of(r); m.State == hostname.Unique && m.Service.Host == host {
			own = r
		}
	}
	vetoes, err := s.readVetoes(ctx, own, host)
	return vetoes | permit.OfView(view, own.NodeName()), err
}
