package evacuate

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Observation describes the instances that are still on a dead host. It uses only Nova and the host's record, so every
// controller gets the same answer, whether or not it owns the host.
type Observation struct {
	// Host is Nova's name of the host, and Record its record.
	Host   string
	Record record.Record
	// Fenced is as in Engine, and CanReturn as in Situation.
	Fenced    func(history.Clock, record.NovaMarker) history.FencingTime
	CanReturn bool
}

// Run returns a verdict on each instance, and by id a message for those that are not in progress. It changes nothing.
func (o Observation) Run(ctx context.Context, n Nova, p Policy, now func() time.Time) ([]Verdict, map[string]record.Message, error) {
	r := o.Record
	e := observer(n, o.Host, r.NovaMarker(), p, now)
	e.Fenced = o.Fenced
	snapshot, err := e.poll(ctx)
	if err != nil {
		return nil, nil, err
	}
	s, err := e.observed(ctx, snapshot)
	if err != nil {
		return nil, nil, err
	}
	s.CanReturn, s.AdmitRequested, s.Attempts = o.CanReturn, r.Request == record.RequestAdmit, map[string]Attempt{}
	if r.Unconfirmed && r.Status.Reason == record.ReasonUnconfirmed {
		s.InFlight.Since = s.Now
	}
	for _, i := range s.History.Instances {
		if r.Status.Refused(i.Server.ID) {
			s.Attempts[i.Server.ID] = Attempt{Finished: true, Refused: true, Err: "the owner's log has the answer"}
		}
	}
	plan := Decide(s, p)
	for n := range plan.Instances {
		o.adjust(&plan.Instances[n])
	}
	return plan.Instances, instanceMessages(plan, s), nil
}

// adjust corrects a verdict for what only the owner knows: that a failed instance is in backoff, or was abandoned.
func (o Observation) adjust(i *Verdict) {
	switch {
	case i.State != Waiting && i.State != Failed:
	case !o.Record.Unfinished() && i.Reason == RequestFailed:
		i.State, i.Reason = Skipped, AlwaysRefused
	case !o.Record.Unfinished():
		i.State, i.Reason = Skipped, HostAdmitted
	case i.Reason != NoReason:
		i.State = Failed
	}
}

// Refused returns the ids of the instances whose last request Nova has refused.
func (p Progress) Refused() (ids []string) {
	for _, i := range p.Instances {
		if i.Reason == RequestFailed || i.Reason == AlwaysRefused {
			ids = append(ids, i.ID)
		}
	}
	return ids
}
