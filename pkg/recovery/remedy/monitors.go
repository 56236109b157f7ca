package remedy

import (
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// discountIdleDomains keeps an old domain that has once refused a rebuild from counting as a guest for ever. A Boot has
// to notice that the instance is off, whatever that domain does: the inspection that follows asks the monitors.
func (in Inspection) discountIdleDomains(
	i nova.Server, actions []nova.EvacuateAction,
) (nova.Server, []nova.EvacuateAction) {
	isIdle := func(host string) bool { return in.startsNothing || in.GuestReports().IsIdle(i.ID)(host) }
	if n := len(actions); n > 0 && i.Exception.Guest == nova.FoundGuest && isIdle(actions[n-1].Dest) {
		i.Exception.Guest = nova.NoEvidence
	}
	return i, history.DiscountRefusals(actions, isIdle)
}

// heedMonitors withdraws the start of each instance for which the instance monitors report a guest on another host, and
// its reset if it has arrived in error. It follows all other decisions, so that no way to these remedies avoids it.
func (in Inspection) heedMonitors(down []Instance) {
	reports := in.GuestReports()
	for n, i := range down {
		others := reports.OtherGuests(i.ID, i.Host)
		isResetOfArrival := (i.Remedy == ByReset || i.Remedy == ByStop) && i.hasArrivedInError
		if !others.Exist() || (i.Remedy != ByReboot && !isResetOfArrival) {
			continue
		}
		withheld := "starts it on " + i.Host
		if isResetOfArrival {
			withheld = "ends its error"
		}
		why := others.Message(record.ReasonInstancesDown, i.QuotedName(), withheld)
		down[n] = Instance{Server: i.Server, Remedy: ByWaiting, Why: why, Swept: i.Swept, IsHeldByMonitors: true}
		if others.IsConfirmed {
			down[n].Remedy = ByOperator
		}
	}
}
