package remedy

import "github.com/nova-evac/nova-evac/pkg/record"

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
