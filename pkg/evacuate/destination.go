package evacuate

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/history"
)

// destination returns the host to send an instance to, or nothing if the scheduler chooses. An instance that
// may have a guest which Nova does not know of goes to that guest's host: anywhere else it would run twice.
func destination(of history.Instance, plan Plan, s Situation) string {
	if g := s.guest(of); g.State == history.GuestInReach {
		return g.Host
	}
	return elsewhere(of, plan, s)
}

// former returns the hosts for Send.Former. If a cell's database is restored, or fails over to a replica that lagged,
// it has instances on the dead host that run elsewhere, and no record of that. Placement has a database of its own.
// Its room may also be left over from something else. So a host that has failed or refused the instance does not count.
func former(of history.Instance, s Situation, usable []string) []string {
	if !s.Continued && !s.Sent[of.Server.ID] {
		return nil
	}
	tried, unfit := of.Tried(), s.Attempts[of.Server.ID].Unfit
	if len(tried)+len(unfit) == 0 {
		return usable // all instances share one list
	}
	return slices.DeleteFunc(slices.Clone(usable), func(host string) bool { return tried[host] || slices.Contains(unfit, host) })
}

// noRoom counts the instances that are still to be sent and for which the scheduler found no host the last time.
func noRoom(plan Plan, h history.History) int {
	n := 0
	for at, i := range plan.Instances {
		if (i.State == Waiting || i.State == Failed) && h.Instances[at].FoundNoHost() {
			n++
		}
	}
	return n
}

// elsewhere returns another destination for an instance whose last rebuild failed on a host. The
// scheduler would choose the emptiest host, and that is the one on which every rebuild fails.
// From 2.29 on, Nova still asks the scheduler whether the named host will do. If not, that costs
// nothing, and the scheduler chooses the next time. It also chooses once every host was tried.
//
// elsewhere names only hosts in the zone of the host that failed. An instance may have been
// asked for in a zone, which Nova does not show; then no host of another zone will do.
func elsewhere(of history.Instance, plan Plan, s Situation) string {
	tried := of.Tried()
	if of.Last == nil || of.Last.Dest == "" || !tried[of.Last.Dest] || of.Unfit() {
		return ""
	}
	failed, _ := s.History.ServiceOf(of.Last.Dest)
	load := map[string]int{}
	for _, i := range plan.Instances {
		load[i.Dest]++
	}
	for _, send := range plan.Send {
		load[send.Dest]++
	}
	best := ""
	for _, host := range s.History.Destinations() {
		service, _ := s.History.ServiceOf(host)
		if service.Zone == failed.Zone && !tried[host] && !slices.Contains(s.Attempts[of.Server.ID].Unfit, host) &&
			(best == "" || load[host] < load[best]) {
			best = host
		}
	}
	return best
}
