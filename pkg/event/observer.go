package event

import (
	"cmp"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// Observer makes events of what a supervisor sees. Its methods are safe for concurrent use.
type Observer struct {
	// Machine is the name of this machine, whose clock Now is.
	Machine string
	Now     func() time.Time
	// Sinks take the events, one event after the other. They must not wait.
	Sinks []func(Event)

	mu     sync.Mutex
	looked bool // at the records, at least once
	hosts  map[string]host
}

// host is what was seen last of a host on record.
type host struct {
	record record.Record
	// fenced is when the record appeared; zero if it was there before the first look.
	fenced    time.Time
	instances map[string]instance
}

// instance is what was seen last of an instance. An instance that waits has an event without a name.
type instance struct {
	Event
	sent time.Time // zero: it was not seen to be sent
}

// OnRecords takes in all records, as they are now.
func (o *Observer) OnRecords(records []cib.Stored) {
	o.mu.Lock()
	defer o.mu.Unlock()
	there := map[string]bool{}
	for _, r := range records {
		there[r.Host] = true
		if r.Err == nil { // a record that somebody is editing counts as it was
			o.saw(r.Record)
		}
	}
	for name, h := range o.hosts {
		if !there[name] {
			o.tell(h.record, Event{Name: Gone})
			delete(o.hosts, name)
		}
	}
	o.looked = true
}

// saw takes in one record.
func (o *Observer) saw(r record.Record) {
	now := o.hosts[r.Host]
	changes := changesOfHost(now.record, r)
	if !sameFencing(now.record, r) {
		now = host{}
		if o.looked {
			now.fenced = o.Now()
		}
	}
	now.record = r
	for _, e := range changes {
		e.Late = !o.looked
		if e.Name == Evacuated && !now.fenced.IsZero() {
			e.Took, now.fenced = o.Now().Sub(now.fenced), time.Time{}
		}
		o.tell(r, e)
	}
	if o.hosts == nil {
		o.hosts = map[string]host{}
	}
	o.hosts[r.Host] = now
}

// changesOfHost gives the events that turned one state of a host's
// record into the next. before is the zero Record if the host had none.
func changesOfHost(before, now record.Record) []Event {
	var events []Event
	if !sameFencing(before, now) {
		events = append(events, Event{Name: Fenced, Since: now.Since, By: now.StampedBy})
		before = record.Record{Phase: record.Fenced, Owner: before.Owner, Claim: before.Claim}
	}
	switch {
	case held(now) && (!held(before) || now.Hold != before.Hold):
		events = append(events, Event{Name: Held, Claim: now.Claim, Hold: now.Hold, Why: now.Status.String()})
	case held(before) && !held(now) && now.Unfinished():
		events = append(events, Event{Name: Resumed, Claim: before.Claim})
	}
	switch {
	case now.Owner != "" && (now.Owner != before.Owner || now.Claim != before.Claim):
		events = append(events, Event{Name: Claimed, Owner: now.Owner, Claim: now.Claim, Before: before.Owner})
	case now.Owner == "" && before.Owner != "" && now.Unfinished():
		events = append(events, Event{Name: Released, Owner: before.Owner, Claim: before.Claim})
	}
	switch {
	case now.Phase == before.Phase:
	case now.Phase == record.Evacuated:
		events = append(events, Event{Name: Evacuated, Why: now.Status.String()})
	case now.Phase == record.Returning:
		events = append(events, Event{Name: Returning})
	}
	return events
}

func sameFencing(a, b record.Record) bool { return a.Host == b.Host && a.ID == b.ID && a.Gen == b.Gen }

func held(r record.Record) bool { return status.OfRecord(r, nil).Phase == status.Held }

// OnProgress takes in what the owner of a host has seen of its instances.
func (o *Observer) OnProgress(r record.Record, p evacuate.Progress) {
	o.mu.Lock()
	defer o.mu.Unlock()
	h, known := o.hosts[r.Host]
	if known && r.Updated.After(h.record.Updated) && (r.Claim != h.record.Claim || !sameFencing(r, h.record)) {
		o.saw(r) // the claim comes before its work, even if the supervisor has not read the record again
		h = o.hosts[r.Host]
	}
	if !sameFencing(r, h.record) {
		return // the host was fenced again, and its owner does not know that yet
	}
	now := map[string]instance{}
	for _, i := range p.Instances {
		was := h.instances[i.ID]
		is := instance{Event{
			Name: names[i.State], Instance: i.ID, InstanceName: i.Name, Dest: i.Dest, Why: p.Why[i.ID].Problem,
		}, was.sent}
		if is.Name == Sent {
			is.Dest = cmp.Or(is.Dest, was.Dest)
		}
		if is.Name != "" && is.Event != was.Event {
			if is.Name == Sent {
				is.sent = o.Now()
			}
			o.tell(r, is.Event)
		}
		now[i.ID] = is
	}
	for id, was := range h.instances {
		if _, there := now[id]; !there {
			left := Event{Name: Left, Instance: id, InstanceName: was.InstanceName, Dest: was.Dest}
			if !was.sent.IsZero() {
				left.Took = o.Now().Sub(was.sent)
			}
			o.tell(r, left)
		}
	}
	h.instances = now
	o.hosts[r.Host] = h
}

// names are the events of instances by their new state. An instance that waits has none.
var names = map[evacuate.State]Name{
	evacuate.Sent: Sent, evacuate.Rebuilding: Sent,
	evacuate.Failed: Failed, evacuate.Unconfirmed: Doubtful, evacuate.Skipped: Skipped,
}

// Unfenced takes in that a lost host has no record, or that something else is wrong with it now.
// late is true if it was so before the supervisor looked for the first time.
func (o *Observer) Unfenced(h status.Host, late bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := record.Record{Host: h.Host, Node: h.Node, Counts: h.Counts}
	o.tell(r, Event{Name: Unfenced, Late: late, Since: h.Since, Why: h.WaitingFor})
}

// Unprotected takes in that a host would not be evacuated under the cluster's configuration.
func (o *Observer) Unprotected(h status.Host) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tell(record.Record{Host: h.Host, Node: h.Node}, Event{Name: Unprotected, Since: h.Since, Why: h.WaitingFor})
}

// tell gives the sinks an event of a host.
func (o *Observer) tell(r record.Record, e Event) {
	e.Time, e.Machine = o.Now().UTC(), o.Machine
	e.Host, e.Node, e.Gen, e.ID, e.Done, e.Total = r.Host, r.Node, r.Gen, r.ID, r.Done, r.Total
	for _, sink := range o.Sinks {
		sink(e)
	}
}
