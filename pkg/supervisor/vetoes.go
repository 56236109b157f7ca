package supervisor

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/record"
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
