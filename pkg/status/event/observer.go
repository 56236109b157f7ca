package event

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// Observer turns the states that a supervisor reads into events. Its methods are safe for concurrent use.
type Observer struct {
	// Machine is the name of this machine, and Now is its clock.
	Machine string
	Now     func() time.Time
	// Sinks receive the events, one at a time. They must not block.
	Sinks []func(Event)
	// ProjectName returns the name of the project with an ID, or "". It must not block. If it is nil, events have no
	// such names.
	ProjectName func(id string) string

	mu          sync.Mutex
	initialized bool // OnRecords was called at least once
	hosts       map[string]hostState
	// verifications are the last observed ones, by host. The map is nil until OnVerifications is called.
	verifications map[string]verify.Verification
	census        *status.Census
	heartbeats    heartbeats
}

// hostState is the last observed state of a host that has a record.
type hostState struct {
	record record.Record
	// fenced is when the record appeared, or zero if it existed before the first call of OnRecords.
	fenced    time.Time
	instances map[string]instanceState
	// holdClaim is the Claim of the last event Held. A held host may get another owner, and it is still the same hold.
	holdClaim string
}

// instanceState is the last observed state of an instance. The event of a queued instance has no name.
type instanceState struct {
	instanceEvent
	sent time.Time // when its request was observed; zero if it was not
}

// instanceEvent has the fields of an Event that describe an instance's state. A large outage has thousands.
type instanceEvent struct {
	name                    Name
	instanceName, dest, why string
	project                 string
	reason                  record.Reason
	cause                   evacuate.Reason
}

// OnRecords emits an event for each change since its last call. records must be all current records.
func (o *Observer) OnRecords(records []record.Stored) {
	o.mu.Lock()
	defer o.mu.Unlock()
	present := map[string]bool{}
	for _, r := range records {
		present[r.Host] = true
		if r.Err == nil { // a malformed record keeps its last valid state
			o.observeRecord(r.Record)
		}
	}
	for name, h := range o.hosts {
		if !present[name] {
			o.emit(h.record, Event{Name: RecordDeleted, HostCause: causeOfDeletion(h.record)})
			delete(o.hosts, name)
		}
	}
	o.initialized = true
}

// causeOfDeletion tells from the last observed state of a record why it is gone. A supervisor may miss a state that
// lasts only a moment.
func causeOfDeletion(last record.Record) status.Cause {
	switch {
	case last.Request == record.RequestForget:
		return Forgotten
	case last.Unfinished():
		return RecordLost
	case last.Phase == record.Returning && last.Owner != "" && (last.Status.IsZero() || last.Failed > 0):
		return Returned
	}
	return status.Unknown
}

// observeRecord emits the changes of one record.
func (o *Observer) observeRecord(r record.Record) {
	now := o.hosts[r.Host]
	changes := recordChanges(now.record, r)
	if !sameFencing(now.record, r) {
		now = hostState{}
		if o.initialized {
			now.fenced = o.Now()
		}
	}
	now.record = r
	for _, e := range changes {
		e.Preexisting, e.Heartbeat = !o.initialized, o.heartbeats.lastOf(r.Host)
		e.Concern = status.OfRecord(r, nil).ConcernAt(o.Now())
		if e.Name == Held {
			now.holdClaim = e.Claim
		}
		if e.Name == Evacuated && !now.fenced.IsZero() {
			e.Duration, now.fenced = o.Now().Sub(now.fenced), time.Time{}
		}
		o.emit(r, e)
	}
	if o.hosts == nil {
		o.hosts = map[string]hostState{}
	}
	o.hosts[r.Host] = now
}

// recordChanges returns the events between two states of a host's record. before is the zero Record if the host had
// none.
func recordChanges(before, now record.Record) []Event {
	var events []Event
	if !sameFencing(before, now) {
		if !now.IsReboot() {
			events = append(events, Event{Name: Fenced, Since: now.Since, By: now.StampedBy})
		}
		before = record.Record{Phase: record.Fenced, Owner: before.Owner, Claim: before.Claim}
	}
	switch {
	case isHeld(now) && (!isHeld(before) || holdChanged(before, now)):
		hold, _ := HoldOf(now)
		events = append(events, hold)
	case isHeld(before) && !isHeld(now) && now.Unfinished():
		events = append(events, Event{Name: Resumed, Claim: before.Claim})
	}
	switch {
	case now.Owner != "" && (now.Owner != before.Owner || now.Claim != before.Claim):
		events = append(events, Event{Name: Claimed, Owner: now.Owner, Claim: now.Claim, PreviousOwner: before.Owner})
	case now.Owner == "" && before.Owner != "" && now.Unfinished():
		events = append(events, Event{Name: Released, Owner: before.Owner, Claim: before.Claim})
	}
	switch {
	case now.Phase == before.Phase:
	case now.Phase == record.Evacuated:
		events = append(events, Event{Name: Evacuated, Reason: now.Status.Reason, Why: now.Status.String()})
	case now.Phase == record.Returning:
		e := Event{Name: Returning, HostCause: status.OfRecord(now, nil).Cause}
		if now.IsReboot() {
			e.Reboot, e.BootCause, e.Since, e.By = now.Outage, now.BootCause, now.Since, now.StampedBy
		}
		events = append(events, e)
	}
	return events
}

// holdChanged reports whether a held host is now held for another reason. The guard holds hosts for several, such as a
// storm and maintenance. A stored text without a reason is no change.
func holdChanged(before, now record.Record) bool {
	from, to := before.Status.Reason, now.Status.Reason
	return now.Hold != before.Hold ||
		now.Hold == record.HeldByGuard && from != to && from != record.ReasonUnknown && to != record.ReasonUnknown
}

// HoldOf returns the event Held for a record, without its time and host. It returns false if the host is not held.
func HoldOf(r record.Record) (Event, bool) {
	e := Event{Name: Held, Claim: r.Claim, Hold: r.Hold, Reason: r.Status.Reason, Why: r.Status.String()}
	if r.Hold == record.HeldBySource && e.Reason != record.ReasonHostPoweredOn && e.Reason != record.ReasonUnknown {
		// Such a host keeps an owner, so its status may be about anything else.
		e.Reason, e.Why = record.ReasonHostPoweredOn, "The host is powered on, and its instances may run there."
	}
	return e, isHeld(r)
}

func sameFencing(a, b record.Record) bool { return a.Host == b.Host && a.ID == b.ID && a.Gen == b.Gen }

func isHeld(r record.Record) bool { return status.OfRecord(r, nil).Phase == status.Held }

// OnProgress emits an event for each instance whose state changed. Only the host's owner calls it, so only the owner's
// journal has events of instances.
func (o *Observer) OnProgress(r record.Record, p evacuate.Progress) {
	o.mu.Lock()
	defer o.mu.Unlock()
	h, known := o.hosts[r.Host]
	if known && r.Updated.After(h.record.Updated) && (r.Claim != h.record.Claim || !sameFencing(r, h.record)) {
		o.observeRecord(r) // emit the claim before its progress, even if OnRecords has not seen it yet
		h = o.hosts[r.Host]
	}
	if !sameFencing(r, h.record) {
		return // the host was fenced again, and its owner does not know that yet
	}
	now := make(map[string]instanceState, len(p.Instances))
	for _, i := range p.Instances {
		previous, why := h.instances[i.ID], p.Why[i.ID]
		current := instanceState{instanceEvent{
			name: eventOfState[i.State], instanceName: i.Name, dest: i.Dest, reason: why.Reason, why: why.Problem,
			project: i.Project,
		}, previous.sent}
		if i.State == record.InstanceRebuilding { // a new request may go elsewhere: its last destination may have died
			current.dest = cmp.Or(current.dest, previous.dest)
		}
		if current.name != Sent {
			current.cause = i.Reason
		}
		if current.name != "" && current.instanceEvent != previous.instanceEvent {
			if current.name == Sent {
				current.sent = o.Now()
			}
			e := Event{Name: current.name, Instance: i.ID, InstanceName: i.Name, Project: i.Project, Dest: current.dest,
				Reason: current.reason, Cause: current.cause, Why: current.why}
			e.Concern.Urgency = record.NoAction
			if !why.IsZero() {
				e.Concern.Urgency = why.Urgency
			}
			o.emit(r, e)
		}
		now[i.ID] = current
	}
	for id, previous := range h.instances {
		if _, present := now[id]; !present {
			moved := Event{Name: Moved, Instance: id, InstanceName: previous.instanceName, Project: previous.project,
				Dest: previous.dest}
			if !previous.sent.IsZero() {
				moved.Duration = o.Now().Sub(previous.sent)
			}
			o.emit(r, moved)
		}
	}
	h.instances = now
	o.hosts[r.Host] = h
}

// eventOfState maps an instance's new state to its event. A queued instance has none.
var eventOfState = map[record.InstanceState]Name{
	record.InstanceSent: Sent, record.InstanceRebuilding: Sent,
	record.InstanceFailed: Failed, record.InstanceUnconfirmed: Unconfirmed, record.InstanceSkipped: Skipped,
}

// Unfenced emits an event for a lost host that has no record, or whose situation has changed. preexisting is true if
// the host was lost before the supervisor started.
func (o *Observer) Unfenced(h status.Host, preexisting bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := record.Record{Host: h.Host, Node: h.Node, Counts: h.Counts}
	o.emit(r, Event{Name: Unfenced, Preexisting: preexisting, Since: h.Since, Reason: h.Reason, Why: h.WaitingFor})
}

// Unprotected emits an event for a host that the cluster's configuration would not evacuate.
func (o *Observer) Unprotected(h status.Host) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.emit(record.Record{Host: h.Host, Node: h.Node},
		Event{Name: Unprotected, Since: h.Since, Reason: h.Reason, Why: h.WaitingFor})
}

// OnCensus notes the census of the compute hosts.
func (o *Observer) OnCensus(c status.Census) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.census = &c
}

// Census returns the last census, or nil if there was none. The caller must not modify it.
func (o *Observer) Census() *status.Census {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.census
}

// OnFailure emits the event Detected for the fencing of an event Fenced.
func (o *Observer) OnFailure(fenced Event, f cluster.Failure) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := record.Record{Host: fenced.Host, Node: fenced.Node, Gen: fenced.Gen, ID: fenced.ID}
	o.emit(r, Event{Name: Detected, Preexisting: fenced.Preexisting, Failure: f})
}

// OnWait emits the event Waited for the fencing of an event Fenced. since is when the wait began.
func (o *Observer) OnWait(fenced Event, since time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := record.Record{Host: fenced.Host, Node: fenced.Node, Gen: fenced.Gen, ID: fenced.ID}
	o.emit(r, Event{Name: Waited, Preexisting: fenced.Preexisting, Since: since})
}

// OnSpared emits the event Spared. since is when the wait began.
func (o *Observer) OnSpared(host, node string, since time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.emit(record.Record{Host: host, Node: node}, Event{Name: Spared, Since: since, Reason: record.ReasonGracePeriod})
}

// Standing returns the notifications that describe the records and the verifications as they are now. They have the IDs
// that they had, or would have had, when their state began.
func (o *Observer) Standing() []Notification {
	o.mu.Lock()
	defer o.mu.Unlock()
	var all []Notification
	add := func(r record.Record, e Event) {
		if n, wanted := notificationOf(o.stamp(r, e)); wanted {
			all = append(all, n)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.hosts)) {
		h := o.hosts[name]
		for _, e := range recordChanges(record.Record{}, h.record) {
			e.Concern = status.OfRecord(h.record, nil).ConcernAt(o.Now())
			if e.Name == Held {
				e.Claim = h.holdClaim
			}
			if e.Name != Fenced || h.record.Unfinished() { // otherwise Evacuated or Returning has superseded it
				add(h.record, e)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.verifications)) {
		v := o.verifications[name]
		for _, r := range v.Results {
			if r.State == verify.NeedsLook || r.State == verify.Unverified {
				add(record.Record{Host: v.Host}, resultEvent(v, r))
			}
			if r.WarnsOfDisk() {
				add(record.Record{Host: name}, diskEvent(v, r))
			}
		}
	}
	return all
}

// stamp adds the time, the host's fields and the project's name to an event.
func (o *Observer) stamp(r record.Record, e Event) Event {
	e.Time, e.Machine = o.Now().UTC(), o.Machine
	e.Host, e.Node, e.Gen, e.ID, e.Done, e.Total = r.Host, r.Node, r.Gen, r.ID, r.Done, r.Total
	if e.Project != "" && o.ProjectName != nil {
		e.ProjectName = o.ProjectName(e.Project)
	}
	return e
}

// emit passes an event about a host to the sinks.
func (o *Observer) emit(r record.Record, e Event) {
	e = o.stamp(r, e)
	for _, sink := range o.Sinks {
		sink(e)
	}
}
