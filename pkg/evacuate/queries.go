package evacuate

import (
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// Queries are what has to be asked before Decide.
type Queries struct {
	// Allocations holds the instances whose destination only placement can tell.
	Allocations []string
	// AllRecords holds the instances of which all evacuation records are needed, whatever their hosts.
	AllRecords []string
	// Events holds the evacuations of which only the events tell why they have not ended.
	Events []nova.Migration
}

// PendingQueries returns what has to be asked, in the order of sending. Of the
// instances that wait, only the first max_in_flight have their turn.
func PendingQueries(s Situation, p Policy) Queries {
	var all Queries
	waiting := 0
	for _, of := range s.History.Instances {
		i, turn := judge(of, s, p), history.Ignore
		switch {
		case i.State == Waiting:
			if waiting++; waiting <= p.MaxInFlight || s.AdmitRequested {
				turn = history.Submit
			}
		case i.State == Failed && !s.Now.Before(s.Attempts[i.ID].NotBefore):
			turn = history.Submit // it is sent as soon as the host of its guest is usable
		case i.State == Skipped && (i.Decision.Skip != rules.NoSkip || i.Reason == LocalDisk):
			turn = history.Submit // it is sent after all if it has a guest elsewhere by now
		case i.State == Rebuilding:
			turn = history.Follow
		}
		q := of.Queries(turn)
		all.Events = append(all.Events, q.Events...)
		if q.AllRecords {
			all.AllRecords = append(all.AllRecords, i.ID)
		}
		if q.Allocations {
			all.Allocations = append(all.Allocations, i.ID)
		}
	}
	return all
}
