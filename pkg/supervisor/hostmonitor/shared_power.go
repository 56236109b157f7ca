package hostmonitor

import (
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file explains why a lost host is not evacuated if its fencing would switch the same machine as another node's. The
// sparing agents do not pass it to its devices, and the hook does not record it. So it has the usual conditions of a host
// without a record.

const correctSharedPower = "Correct the address or plug that is wrong"

func (h host) sharesPower() bool { return !h.cover.SharedPower.IsZero() }

func (f Facts) hasSharedPower() bool {
	return slices.ContainsFunc(f.nodes(), host.sharesPower)
}

// awaitsProofOfPowerOff reports whether the cluster has dealt with the lost host, and no operator has confirmed it off.
func (c condition) awaitsProofOfPowerOff() bool {
	return slices.Contains([]condition{unconfirmed, unconfirmedReachable, unconfirmedReset, notRecorded, silent}, c)
}

// sharedPowerMessage replaces the message of a condition that awaitsProofOfPowerOff, and keeps its reason.
func (h host) sharedPowerMessage(c condition, reason record.Reason) record.Message {
	shared := h.cover.SharedPower
	outcome := "Its fencing may have powered " + shared.OtherNode + " off instead."
	if h.verdict.Outcome.LeavesUnreached() {
		outcome = "The cluster has not tried to power it off."
	}
	confirm := "nova-evac host --i-have-powered-it-off " + h.novaName()
	if c.isFailedFencing() {
		confirm = "stonith_admin --confirm=" + h.name
	}
	return record.Message{
		Reason:  reason,
		Problem: h.name + " is lost, and may still run its guests. " + shared.String() + ". " + outcome,
		Next:    "Nothing is evacuated.",
		Action: record.Steps(correctSharedPower+", then run: nova-evac host --fence "+h.novaName(),
			"Or, if you have seen its machine off: "+confirm),
	}
}
