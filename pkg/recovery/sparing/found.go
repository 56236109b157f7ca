package sparing

import (
	"context"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file tells the hook how a fencing has found the power. The hook cannot ask: it runs after the cut.

// lookTime limits the query of the power before such a cut as a requested one. A BMC usually answers within a second.
const lookTime = 3 * time.Second

// look asks for the power once before a cut that does not depend on it, so that the verdict has it.
func (q *inquiry) look(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	if power := q.cluster.Power(ctx, q.node); power.IsReport() {
		q.Power = power
	}
}

// Witness finds out how the fencing in progress has found a node's power. Its functions are queries of the cluster.
type Witness struct {
	Verdicts func(ctx context.Context) (map[string]Verdict, error)
	Fencings func(ctx context.Context) ([]cluster.Fencing, error)
}

// PowerFound is for a node whose power the cluster has just cut, with the consent of a sparing agent. That agent's
// verdict is the node's last one. With an error, the result is still what the other queries have shown.
func (w Witness) PowerFound(ctx context.Context, node string) (record.PowerFound, error) {
	verdicts, err := w.Verdicts(ctx)
	v := verdicts[node]
	switch {
	case err != nil, v.Outcome != Cut:
		return record.FoundUnknown, err
	case !v.Repeated:
		return v.powerFound(), nil
	}
	// The host's plug may be back before the supervisors have recorded the operator's confirmation.
	fencings, err := w.Fencings(ctx)
	confirms := func(f cluster.Fencing) bool { return f.Target == node && f.Confirmed && f.Completed.After(v.Since) }
	if slices.ContainsFunc(fencings, confirms) {
		return record.ConfirmedOff, nil
	}
	return v.powerFound(), err
}

func (v Verdict) powerFound() record.PowerFound {
	switch v.Power {
	case cluster.ReportedOn:
		return record.FoundOn
	case cluster.ReportedOff:
		return record.FoundOff
	}
	return record.FoundUnknown
}
