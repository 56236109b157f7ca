package status

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file has the entries of hosts that fail while they are disarmed.

// WouldBeFenced is the Condition of a silent host that keeps its power only because it is disarmed.
const WouldBeFenced = "would_be_fenced"

// silentIn returns the entry of a spared host during a window.
func (w Waiting) silentIn(d record.Disarmed) Host {
	entry := w.entry()
	entry.Cause, entry.Since, entry.Updated = Silent, d.At, d.At
	until := "an operator arms it"
	if !d.Until.IsZero() {
		until = record.FormatTime(d.Until)
	}
	m := d.Message()
	m.Problem += " " + w.Host + " is silent, and its guests may well be running."
	m.Next = "It keeps its power, and is not evacuated, until " + until + "."
	if w.WouldBeFenced {
		entry.Condition = WouldBeFenced
		m.Next = "nova-evac would have cut its power, and evacuated it. It waits until " + until + "."
	}
	m.Action = record.Steps(m.Action, "To cut its power now: nova-evac host --fence "+w.Host)
	return entry.WithStatus(record.Join(m))
}

// trial has a recorded host need an operator if its instances are down, and only the trial keeps them waiting. A host
// without a record is judged as if it were armed.
func (s Sources) trial(hosts []Host) []Host {
	if !slices.ContainsFunc(s.Disarmed, record.Disarmed.IsTrial) {
		return hosts
	}
	chosen := record.WithoutTrial(s.Disarmed)
	for n, h := range hosts {
		down, _ := h.down()
		waitsForWindow := h.HasRecord() && h.Reason == record.ReasonMaintenance
		isChosen := slices.ContainsFunc(chosen, func(d record.Disarmed) bool { return len(Named([]Host{h}, d.Host)) > 0 })
		if waitsForWindow && down > 0 && !isChosen {
			hosts[n].Urgency = record.ActionRequired
			hosts[n].WaitingFor = record.DisplayText(h.WaitingFor) // without its "Nothing to do"
		}
	}
	return hosts
}
