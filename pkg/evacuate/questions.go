package evacuate

import (
	"github.com/nova-evac/nova-evac/pkg/choice"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Questions are what has to be asked before Decide.
type Questions struct {
	// Headed holds the instances whose destination only placement can tell.
	Headed []string
	// Everywhere holds the instances of which all evacuation records are needed, whatever their hosts.
	Everywhere []string
	// Trace holds the evacuations of which only the events tell why they have not ended.
	Trace []nova.Migration
}

// Ask returns what has to be asked, in the order of sending. Of the
// instances that wait, only the first max_in_flight have their turn.
func Ask(s Situation, p Policy) Questions {
	var all Questions
	waiting := 0
	for _, of := range s.History.Instances {
		i, turn := judge(of, s, p), history.Ignore
		switch {
		case i.State == Waiting:
			if waiting++; waiting <= p.MaxInFlight || s.WantedBack {
				turn = history.Submit
			}
		case i.State == Failed && !s.Now.Before(s.Attempts[i.ID].NotBefore):
			turn = history.Submit // it is sent as soon as the host of its guest is usable
		case i.State == Skipped && (i.Choice.Skip != choice.NoSkip || i.Reason == LocalDisk):
			turn = history.Submit // it is sent after all if it has a guest elsewhere by now
		case i.State == Rebuilding:
			turn = history.Follow
		}
		q := of.Queries(turn)
		all.Trace = append(all.Trace, q.Events...)
		if q.AllRecords {
			all.Everywhere = append(all.Everywhere, i.ID)
		}
		if q.Allocations {
			all.Headed = append(all.Headed, i.ID)
		}
	}
	return all
}
