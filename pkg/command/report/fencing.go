package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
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
	// BMCLog is the journal's last reading of the host's BMC, by the clock of Here, or nil.
	BMCLog *status.BMCLog
	// WaitBegan is when a fence agent began to wait for the silent host, by a controller's clock; zero if none did.
	WaitBegan time.Time
	// FencingFailed has the times at which the supervisor reported that the host could not be fenced, from all its
	// outages, by the clock of Here.
	FencingFailed []time.Time
	// Reboot is set if the host was not fenced, but has rebooted. Since is then when that was recorded.
	Reboot record.Outage
	// BootCause is why it has.
	BootCause record.BootCause
	// Earlier are the earlier generations of the same record, oldest first, as far as the journal has them.
	Earlier []Fencing
	// Instances are the IDs of those that a stored report of this fencing has.
	Instances []string

	// isContinued is true if the same record has a later generation.
	isContinued bool
}

// fencingsOf returns the fencings of a host that its record and the journal know, oldest first. unknown has what
// applies to any other one. The parameters are those of SelectFencing.
func fencingsOf(r *record.Record, events []event.Event, here string) (all []Fencing, unknown Fencing) {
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
	unknown.Here = here
	failures, waits := map[key]cluster.Failure{}, map[key]time.Time{}
	bmcLogs := map[key]*status.BMCLog{}
	for _, e := range events {
		switch {
		case e.Name == event.Unfenced && e.Reason == record.ReasonFencingFailed:
			unknown.FencingFailed = append(unknown.FencingFailed, e.Time)
			continue
		case e.Name == event.Unfenced, e.Name == event.Unprotected, e.Name.IsOneOff(): // these belong to no fencing
			continue
		case e.IsVerification():
			unknown.Verifications = append(unknown.Verifications, e)
			continue
		case e.Name == event.Detected: // it may follow the end of its fencing
			failures[key{e.ID, e.Gen}] = e.Failure
			continue
		case e.Name == event.BMCLogged:
			bmcLogs[key{e.ID, e.Gen}] = e.BMCLog
			continue
		case e.Name == event.Waited:
			waits[key{e.ID, e.Gen}] = e.Since
			continue
		}
		f := find(key{e.ID, e.Gen}, e.Node)
		f.Events = append(f.Events, e)
		if (e.Name == event.Fenced || !e.Reboot.IsZero()) && f.Since.IsZero() {
			f.Since, f.By, f.Reboot, f.BootCause = e.Since, e.By, e.Reboot, e.BootCause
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
		if r.IsReboot() {
			f.Reboot, f.BootCause = r.Outage, r.BootCause
		}
	}
	for n, k := range order {
		f := *of[k]
		f.Failure, f.WaitBegan, f.BMCLog, f.Superseded = failures[k], waits[k], bmcLogs[k], n < len(order)-1
		f.Verifications, f.FencingFailed = unknown.Verifications, unknown.FencingFailed
		if f.Superseded && f.Until.IsZero() { // the journal ends before the fencing of the record
			f.Until = r.Since
		}
		if n > 0 && all[n-1].ID == f.ID && all[n-1].Gen < f.Gen {
			all[n-1].isContinued = true
			f.Earlier = append(slices.Clone(all[n-1].Earlier), all[n-1])
		}
		all = append(all, f)
	}
	return all, unknown
}

// SelectFencing returns the fencing with the number gen, or the last one if gen is 0. r is the host's record, or nil.
// events are the journal's events of the host, and here is the name of this machine.
func SelectFencing(r *record.Record, events []event.Event, gen int, here string) (Fencing, error) {
	all, unknown := fencingsOf(r, events, here)
	for _, f := range slices.Backward(all) {
		if gen == 0 || f.Gen == gen {
			f.ByNumber = gen != 0
			return f, nil
		}
	}
	if gen == 0 {
		return unknown, nil
	}
	var known []string
	for _, f := range all {
		known = append(known, fmt.Sprint(f.Gen))
	}
	if len(known) == 0 {
		return Fencing{}, fmt.Errorf("generation %d is unknown: the host has no record and no journal here; "+
			"omit --gen to use Nova's records", gen)
	}
	return Fencing{}, fmt.Errorf("generation %d is unknown here; known generations: %s", gen, strings.Join(known, ", "))
}

// isHere reports whether an owner is this machine's supervisor.
func (f Fencing) isHere(owner string) bool { return hostname.Matches(owner, f.Here) }

// wasDeleted reports whether the journal has seen the record's deletion, at Until.
func (f Fencing) wasDeleted() bool {
	return slices.ContainsFunc(f.Events, func(e event.Event) bool {
		return e.Name == event.RecordDeleted && e.Time.Equal(f.Until)
	})
}

// heartbeat returns the host's last heartbeat before the fencing, by Nova's clock, or zero if the journal has none.
// fenced is the time of the fencing by that clock.
func (f Fencing) heartbeat(fenced time.Time) (last time.Time) {
	for _, e := range f.Events {
		if e.Heartbeat.After(last) && e.Heartbeat.Before(fenced) {
			last = e.Heartbeat
		}
	}
	return last
}
