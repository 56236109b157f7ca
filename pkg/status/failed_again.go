package status

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file corrects the verification of instances whose new hosts have failed too. Their ports are down because those
// hosts are off, and advice about network agents would lead away from that.

// failedAgain corrects the arrivals of each entry. It removes an entry of the phase Verifying that has nothing left.
func (s Sources) failedAgain(hosts []Host) []Host {
	var off []*Host // a Host is large, and each entry gets a list of the others
	for n, h := range hosts {
		if h.HasRecord() && h.Power == "off" {
			off = append(off, &hosts[n])
		}
	}
	if len(off) == 0 {
		return hosts
	}
	for n := range hosts {
		h := &hosts[n]
		if h.Arrivals.IsZero() {
			continue
		}
		others := lists.Without(off, func(other *Host) bool { return other.Host == h.Host })
		h.Arrivals = h.Arrivals.withoutFindingsOn(others)
		h.Arrivals.MayBeOutdated = slices.ContainsFunc(others, func(other *Host) bool {
			return other.Since.After(h.Since) && other.isUnfinished()
		})
		if h.Phase == Verifying {
			h.Reason = h.Arrivals.Reason()
		}
	}
	return slices.DeleteFunc(hosts, func(h Host) bool { return h.Phase == Verifying && !h.Arrivals.IsOpen() })
}

// withoutFindingsOn counts the findings on some hosts as OnFailedHosts. A second guest runs elsewhere, so that one stays.
func (a Arrivals) withoutFindingsOn(off []*Host) Arrivals {
	var names []hostname.Names
	if len(a.Findings) > 0 {
		for _, h := range off {
			names = append(names, hostname.Names{Host: h.Host, Node: h.Node})
		}
	}
	var kept []Finding
	for _, f := range a.Findings {
		if f.Cause == verify.SecondGuest || f.On == "" || len(hostname.Pick(names, f.On)) == 0 {
			kept = append(kept, f)
			continue
		}
		a.NeedsLook--
		a.OnFailedHosts++
		if f.Certain {
			a.Certain--
		}
	}
	a.Findings = kept
	hasNoWrites := slices.ContainsFunc(kept, func(f Finding) bool { return f.Cause == verify.NoWrites })
	a.NoneHasWritten = a.NoneHasWritten && hasNoWrites
	return a
}
