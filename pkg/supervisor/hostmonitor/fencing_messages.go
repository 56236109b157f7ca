package hostmonitor

import (
	"fmt"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file has the messages for the conditions of judgeFencing.

// unfenced is a host that the cluster has lost, and that has no record.
type unfenced struct {
	// node is its name in the cluster, and name that in Nova.
	node, name string
	// instances is negative if their number is unknown.
	instances int
	// whyNotOff is the result of host.whyNotOff.
	whyNotOff string
}

func (u unfenced) unconfirmed() record.Message {
	return record.Message{
		Reason:  record.ReasonFencingFailed,
		Problem: u.whyNotOff + ". " + instancesOn(u.instances) + ".",
		Next:    "nova-evac evacuates it once it is confirmed off.",
		Action:  u.powerItOff(),
	}
}

func (u unfenced) unconfirmedReset() record.Message {
	return record.Message{
		Reason: record.ReasonFencingFailed,
		Problem: u.whyNotOff + ", and a watchdog does not reset a remote node that is cut off. " +
			instancesOn(u.instances) + ".",
		Next:   "nova-evac evacuates it once it is confirmed off.",
		Action: u.powerItOff(),
	}
}

func (u unfenced) unconfirmedReachable() record.Message {
	return record.Message{
		Reason:  record.ReasonFencingFailed,
		Problem: u.whyNotOff + ", and the machine still responds.",
		Next:    u.instancesRemain(),
		Action:  u.powerItOff(),
	}
}

func (u unfenced) confirmedReachable() record.Message {
	return record.Message{
		Reason:  record.ReasonFencingFailed,
		Problem: u.confirmation() + ", but it still responds.",
		Next:    u.instancesRemain(),
		Action:  u.powerItOff(),
	}
}

func (u unfenced) confirmedWrites() record.Message {
	return record.Message{
		Reason:  record.ReasonFencingFailed,
		Problem: u.confirmation() + ", but it has been writing to the shared storage until just now.",
		Next:    fmt.Sprintf("nova-evac evacuates %s only when that has stopped for a minute.", u.itsInstances()),
		Action:  "If this lasts, the host is on. Repair its network, or cut its power by hand.",
	}
}

func (u unfenced) confirmedHeartbeat() record.Message {
	return record.Message{
		Reason:  record.ReasonFencingFailed,
		Problem: u.confirmation() + ", but Nova has received a heartbeat from it since its fencing failed.",
		Next:    u.instancesRemain(),
		Action:  u.declareIfOff(),
	}
}

func (u unfenced) confirmedUnprobeable() record.Message {
	return record.Message{
		Reason:  record.ReasonFencingFailed,
		Problem: u.confirmation() + ", but nova-evac has no way to probe the machine.",
		Next:    u.instancesRemain(),
		Action:  u.declareIfOff(),
	}
}

func (u unfenced) confirmedNovaUnavailable() record.Message {
	return record.Message{
		Reason:  record.ReasonFencingFailed,
		Problem: u.confirmation() + ", but Nova does not report its last heartbeat.",
		Next:    "nova-evac waits for Nova.",
		Action:  u.declareIfOff(),
	}
}

func (u unfenced) confirmedEarly() record.Message {
	return record.NoActionNeeded(record.ReasonFencingFailed, u.confirmation()+".",
		fmt.Sprintf("nova-evac evacuates %s when it has been unreachable for a minute.", u.itsInstances()))
}

func (u unfenced) lostWithoutFencing() record.Message {
	return record.Message{
		Reason:  record.ReasonNotRecorded,
		Problem: "The cluster has lost " + u.node + " while fencing was disabled. " + instancesOn(u.instances) + ".",
		Next:    notEvacuated,
		Action:  u.verifyAndDeclare(),
	}
}

func (u unfenced) lostWithoutQuorum() record.Message {
	return record.Message{
		Reason: record.ReasonNotRecorded,
		Problem: "The cluster has lost " + u.node + ", and cannot fence it without quorum. " +
			instancesOn(u.instances) + ".",
		Next:   "It is fenced and evacuated when quorum is restored.",
		Action: "Start the controllers that are down. To list them: crm_mon -1",
	}
}

func (u unfenced) notRecorded() record.Message {
	return record.Message{
		Reason: record.ReasonNotRecorded,
		Problem: "The cluster considers " + u.node + " fenced, but no hook has recorded it. " +
			instancesOn(u.instances) + ".",
		Next:   notEvacuated,
		Action: u.verifyAndDeclare(),
	}
}

func (u unfenced) resetAlive() record.Message {
	return record.Message{
		Reason:  record.ReasonNotRecorded,
		Problem: u.assumption() + ", but the host has shown signs of life since. " + instancesOn(u.instances) + ".",
		Next:    "It has already booted, or was never reset. " + notEvacuated,
		Action:  u.verifyAndDeclare(),
	}
}

func (u unfenced) resetUnproven() record.Message {
	return record.Message{
		Reason:  record.ReasonNotRecorded,
		Problem: u.assumption() + ". " + instancesOn(u.instances) + ".",
		Next: "nova-evac evacuates it when it is unreachable, " +
			"and Nova receives heartbeats from other hosts but not from this one.",
		Action: u.verifyAndDeclare(),
	}
}

const (
	notEvacuated = "nova-evac does not evacuate it automatically."
	whyVerify    = "an instance still running there would run on two hosts and can corrupt its disk. "
)

func (u unfenced) itsInstances() string {
	switch {
	case u.instances < 0:
		return "its instances"
	case u.instances == 1:
		return "its instance"
	}
	return fmt.Sprintf("its %d instances", u.instances)
}

func (u unfenced) confirmation() string {
	return "An operator has confirmed that " + u.node + " is off"
}

func (u unfenced) assumption() string {
	return "The cluster assumes that the watchdog has reset " + u.node
}

func (u unfenced) instancesRemain() string {
	return fmt.Sprintf("nova-evac leaves %s there, because a guest may still be running.", u.itsInstances())
}

func (u unfenced) powerItOff() string {
	return "Power it off manually, and verify that it is off: " + whyVerify + "Then run: stonith_admin --confirm=" + u.node
}

func (u unfenced) declareIfOff() string {
	return "If its power is off, run: nova-evac host --i-have-powered-it-off " + u.name
}

func (u unfenced) verifyAndDeclare() string {
	return "Verify that it is off: " + whyVerify + "Then run: nova-evac host --i-have-powered-it-off " + u.name
}

// withFencingOffer puts 'host --fence' before a message's advice to declare the host off, if that command can work. It
// is the safe one, since it does not rest on the operator's word. After a failed fencing or a watchdog's, the host's
// fence devices have just proved useless.
func (h host) withFencingOffer(c condition, m record.Message) record.Message {
	noDeviceHasFailed := c == lostWithoutFencing || c == notRecorded
	canBeFenced := h.cover.CutsPower && h.quorum && !h.fencingOff
	if noDeviceHasFailed && canBeFenced {
		m.Action = record.Steps("To power it off and evacuate it: nova-evac host --fence "+h.novaName(),
			"If that fails, "+strings.ToLower(m.Action[:1])+m.Action[1:])
	}
	return m
}
