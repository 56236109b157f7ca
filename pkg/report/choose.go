package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/event"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Fencing is the fencing that a report is about, and what is known of it besides Nova.
type Fencing struct {
	// Node is the cluster's name of the host. Gen and ID say which fencing it is. Gen is 0 if neither the
	// record nor the journal tells of one.
	Node string
	Gen  int
	ID   string
	// Since is when the host was fenced, by the clock of the machine By. It is zero if nobody knows.
	Since time.Time
	By    string
	// Here is this machine. Seen is when the supervisor here saw the record appear, by the clock of Here. It is zero
	// if the supervisor did not see that.
	Here string
	Seen time.Time
	// Until is when the host was fenced again or let in, by the clock of Here. It is zero if neither has happened.
	Until time.Time
	// Record is the host's record. It is nil if the record is gone, or about a later fencing.
	Record *record.Record
	// History is when the cluster has fenced the host, by its own account and clock. It counts only
	// if nothing else tells of the fencing.
	History []time.Time
	// Events are what the journal tells of this fencing.
	Events []event.Event
}

// Choose finds the fencing of a generation, or the last fencing if gen is 0. r is the host's record, nil if there is
// none. events are what the journal tells of the host.
func Choose(r *record.Record, events []event.Event, gen int, here string) (Fencing, error) {
	type key struct {
		id  string
		gen int
	}
	of := map[key]*Fencing{}
	var order []key // as they appear in the journal
	find := func(k key, node string) *Fencing {
		if of[k] == nil {
			of[k], order = &Fencing{Node: node, Gen: k.gen, ID: k.id, Here: here}, append(order, k)
		}
		return of[k]
	}
	for _, e := range events {
		if e.Name == event.Unfenced || e.Name == event.Unprotected {
			continue // this event belongs to no fencing
		}
		f := find(key{e.ID, e.Gen}, e.Node)
		f.Events = append(f.Events, e)
		if e.Name == event.Fenced && f.Since.IsZero() {
			f.Since, f.By = e.Since, e.By
			if !e.Late {
				f.Seen = e.Time
			}
		}
		f.Until = time.Time{} // an event after Gone: a lost record was written again
		if e.Name == event.Gone {
			f.Until = e.Time
		}
	}
	for n, k := range order[:max(len(order)-1, 0)] {
		if f := of[k]; f.Until.IsZero() {
			f.Until = of[order[n+1]].Events[0].Time
		}
	}
	if r != nil {
		k := key{r.ID, r.Gen}
		f := find(k, r.NodeName())
		order = append(slices.DeleteFunc(order, func(o key) bool { return o == k }), k)
		f.Node, f.Since, f.By, f.Record, f.Until = r.NodeName(), r.Since, r.StampedBy, r, time.Time{}
	}
	for _, k := range slices.Backward(order) {
		if gen == 0 || k.gen == gen {
			return *of[k], nil
		}
	}
	if gen == 0 {
		return Fencing{Here: here}, nil
	}
	var known []string
	for _, k := range order {
		known = append(known, fmt.Sprint(k.gen))
	}
	if len(known) == 0 {
		return Fencing{}, fmt.Errorf("nothing here tells of fencing %d: there is no record and no journal of the host; without --gen, Nova's records are shown", gen)
	}
	return Fencing{}, fmt.Errorf("nothing here tells of fencing %d, only of %s", gen, strings.Join(known, ", "))
}
