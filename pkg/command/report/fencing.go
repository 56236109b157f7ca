package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// Fencing identifies the fencing that a report covers, with what the record, the journal and the cluster know of it.
type Fencing struct {
	// Node is the cluster's name of the host. Gen and ID identify the fencing. Gen is 0 if neither the record nor the
	// journal has one.
	Node string
	Gen  int
	ID   string
	// Since is when the host was fenced, by the clock of the machine By, or zero if that is unknown.
	Since time.Time
	By    string
	// Here is this machine. Seen is when its supervisor saw the record appear, by its clock, or zero if it did not.
	Here string
	Seen time.Time
	// Until is when the host was fenced again or its record was deleted, by the clock of Here. It is zero if the
	// journal has neither.
	Until time.Time
	// Superseded is true if the host was fenced again later. Only then does Until limit the evacuations of the report,
	// so that the last fencing has the same ones with and without a journal.
	Superseded bool
	// ByNumber is true if the fencing was selected by its number.
	ByNumber bool
	// Record is the host's record. It is nil if the record is gone, or about a later fencing.
	Record *record.Record
	// History has the times of the host's fencings in Pacemaker's fencing history. It is the fallback for Since.
	History []time.Time
	// MayBeSpared is true if History also has fencings that cut no power. Only an evacuation then tells them apart.
	MayBeSpared bool
	// Events are the journal's events of this fencing.
	Events []event.Event
	// Verifications are the journal's events of verifications, from all fencings of the host.
	Verifications []event.Event
	// Failure is when the host had failed, by a controller's clock, or zero if that is unknown.
	Failure cluster.Failure
	// WaitBegan is when a fence agent began to wait for the silent host, by a controller's clock; zero if none did.
	WaitBegan time.Time
}

// SelectFencing returns the fencing with the number gen, or the last one if gen is 0. r is the host's record, or nil.
// events are the journal's events of the host, and here is the name of this machine.
func SelectFencing(r *record.Record, events []event.Event, gen int, here string) (Fencing, error) {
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
	var verifications []event.Event
	failures, waits := map[key]cluster.Failure{}, map[key]time.Time{}
	for _, e := range events {
		switch {
		case e.Name == event.Unfenced, e.Name == event.Unprotected, e.Name.IsOneOff(): // these belong to no fencing
			continue
		case e.IsVerification():
			verifications = append(verifications, e)
			continue
		case e.Name == event.Detected: // it may follow the end of its fencing
			failures[key{e.ID, e.Gen}] = e.Failure
			continue
		case e.Name == event.Waited:
			waits[key{e.ID, e.Gen}] = e.Since
			continue
		}
		f := find(key{e.ID, e.Gen}, e.Node)
		f.Events = append(f.Events, e)
		if e.Name == event.Fenced && f.Since.IsZero() {
			f.Since, f.By = e.Since, e.By
			if !e.Preexisting {
				f.Seen = e.Time
			}
		}
		f.Until = time.Time{} // an event after RecordDeleted: a lost record was written again
		if e.Name == event.RecordDeleted {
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
			f := *of[k]
			f.Failure, f.WaitBegan, f.Verifications = failures[k], waits[k], verifications
			f.Superseded, f.ByNumber = k != order[len(order)-1], gen != 0
			if f.Superseded && f.Until.IsZero() { // the journal ends before the fencing of the record
				f.Until = r.Since
			}
			return f, nil
		}
	}
	if gen == 0 {
		return Fencing{Here: here, Verifications: verifications}, nil
	}
	var known []string
	for _, k := range order {
		known = append(known, fmt.Sprint(k.gen))
	}
	if len(known) == 0 {
		return Fencing{}, fmt.Errorf("generation %d is unknown: the host has no record and no journal here; "+
			"omit --gen to use Nova's records", gen)
	}
	return Fencing{}, fmt.Errorf("generation %d is unknown here; known generations: %s", gen, strings.Join(known, ", "))
}
