package status

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// withRestarts adds the findings about the guests that nova-evac has started on a host to the host's Arrivals, unless
// the local supervisor's entry has them already.
func withRestarts(hosts []Host, v verify.Verification) []Host {
	if !v.Open() {
		return hosts
	}
	n := len(hosts)
	if named := Named(hosts, v.Host); len(named) > 0 { // a record may have another name than Nova
		n = slices.IndexFunc(hosts, func(h Host) bool { return h.Host == named[0].Host })
	} else {
		hosts = append(hosts, Host{Host: v.Host, Phase: Verifying, Urgency: record.NoAction})
	}
	h := &hosts[n]
	if h.Arrivals.Restarted == 0 {
		h.Arrivals = h.Arrivals.plus(arrivalsOf(v))
	}
	if h.Phase == Verifying {
		h.Reason = h.Arrivals.Reason()
	}
	return hosts
}

// plus adds the findings of restarts.
func (a Arrivals) plus(restarts Arrivals) Arrivals {
	a.Restarted = restarts.NeedsLook
	a.NeedsLook += restarts.NeedsLook
	a.Certain += restarts.Certain
	a.NoneHasWritten = a.NoneHasWritten || restarts.NoneHasWritten
	a.Findings = slices.Concat(a.Findings, restarts.Findings)
	return a
}
