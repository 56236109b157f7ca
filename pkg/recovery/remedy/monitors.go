package remedy

import "github.com/nova-evac/nova-evac/pkg/record"

// heedMonitors withdraws the start of each instance for which the instance monitors report a guest on another host. It
// follows all other decisions, so that no way to ByReboot avoids it.
func (in Inspection) heedMonitors(down []Instance) {
	reports := in.GuestReports()
	for n, i := range down {
		others := reports.OtherGuests(i.ID, i.Host)
		if i.Remedy != ByReboot || !others.Exist() {
			continue
		}
		why := others.Message(record.ReasonInstancesDown, i.QuotedName(), "starts it on "+i.Host)
		down[n] = Instance{Server: i.Server, Remedy: ByWaiting, Why: why, Swept: i.Swept, IsHeldByMonitors: true}
		if others.IsConfirmed {
			down[n].Remedy = ByOperator
		}
	}
}
