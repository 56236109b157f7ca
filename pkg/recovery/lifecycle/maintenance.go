package lifecycle

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file has what 'nova-evac maintenance' changes in the life cycle of a recorded host, beside its veto.

// WhyPostponed returns a blocker if a window prevents the evacuation of r's host from starting. A maintenance does not
// if an operator has confirmed that the host is off: that asks for the evacuation, whichever command came first.
func WhyPostponed(windows []record.Disarmed, r record.Record, host string) record.Message {
	if r.Found == record.ConfirmedOff {
		windows = lists.Without(windows, func(d record.Disarmed) bool { return d.Parks })
	}
	return WhyDisarmed(windows, r, host)
}

// awaitingTheEnd are the reasons that only delay a host's return. In a maintenance, nobody expects it to return.
var awaitingTheEnd = []record.Reason{
	record.ReasonMaintenance, record.ReasonPowerOn, record.ReasonBooting, record.ReasonUnhealthy,
	record.ReasonAwaitingAdmit, record.ReasonDelay, record.ReasonPurgePending, record.ReasonQueuedRPC,
	record.ReasonInboundInstance, record.ReasonEvacuationsOpen,
}

// isExcusedByMaintenance reports whether the status of a fenced host shows its maintenance in place of cause. A danger
// to instances stays, such as guests that may run twice. The other conditions still apply, and show after the end.
func (h *State) isExcusedByMaintenance(cause blocker) bool {
	_, inMaintenance := hostname.Maintenance(h.Disarmed, h.Record, h.Match.Service.Host)
	isInService := h.IsReboot() || h.ReportsGuestsDown()
	if !inMaintenance || isInService || h.Request != "" {
		return false
	}
	mayRunTwice := cause.Reason == record.ReasonEvacuationsOpen && h.Power == record.ComputeRunning
	return slices.Contains(awaitingTheEnd, cause.Reason) && !mayRunTwice
}

// leftToTechnician reports that a fenced host waits for the end of its maintenance. Status adds the reason of that, and
// the command.
func leftToTechnician(r record.Record) blocker {
	if r.Power == record.PowerOff {
		return record.AsConfigured(record.ReasonMaintenance, r.NodeName()+" was fenced, and is off.",
			"It is not powered on during its maintenance.")
	}
	return record.AsConfigured(record.ReasonMaintenance, r.NodeName()+" was fenced, and has been on since.",
		"It returns to service after its maintenance.")
}
