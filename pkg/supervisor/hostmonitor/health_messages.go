package hostmonitor

import (
	"cmp"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// healthMessage reports the fault of a host's attribute. All hosts with a fault of that attribute get the same message.
func (h host) healthMessage() record.Message {
	c := h.fault()
	if len(c.faulty) > 1 {
		return sharedFault(c)
	}
	m := record.Message{
		Reason:  record.ReasonUnhealthy,
		Problem: fmt.Sprintf("The health check %s fails on %s.", c.name, h.novaName()),
		Next:    "Its guests may hang. " + h.healthFencing.outlook(),
		Action:  "Repair the host, or evacuate it: nova-evac host --fence " + h.novaName(),
	}
	if c.hasProbe && !c.probed {
		m.Problem += " Its probe is not running, so that result may be old."
	}
	if h.isIdle() {
		m.Next = "No instance runs there, but Nova may still start one."
		m.Action = "Until it is repaired: openstack compute service set --disable " + h.novaName() + " nova-compute"
	}
	return m
}

// outlook says whether nova-evac will fence the host.
func (f healthFencing) outlook() string {
	switch v := cmp.Or(f.veto, f.forecast); {
	case f.after == 0:
		return "nova-evac does not fence it, because fence_unhealthy_after is not set."
	case v != noVeto:
		return "nova-evac does not fence it, because " + string(v) + "."
	}
	return "It is fenced and evacuated when the check has kept failing for " + record.FormatDuration(f.after) + "."
}

// sharedFault reports an attribute that is bad on several hosts.
func sharedFault(c *healthCheck) record.Message {
	m := record.Message{
		Reason:  record.ReasonUnhealthy,
		Problem: fmt.Sprintf("The health check %s fails on %s.", c.name, hostname.Abridged(c.faulty, manyHosts)),
		Next:    "Their guests may hang. nova-evac fences none of them, because they share the fault.",
		Action:  "Check the storage and the network, which are the likely cause.",
	}
	if c.witnesses > 0 {
		m.Action = record.Steps(m.Action, "To evacuate them: nova-evac host --fence "+argumentsOr("HOST...", c.faulty))
	}
	return m
}

// libvirtIsLost reports hosts that their own nova-compute has disabled.
func (s subject) libvirtIsLost() record.Message {
	return record.Message{
		Reason:  record.ReasonUnprotected,
		Problem: fmt.Sprintf("nova-compute has lost libvirt on %s.", s),
		Next:    "Guests keep running, so no host is fenced for this. Nova can neither manage them nor start others.",
		Action:  "Check libvirt on the host: systemctl status libvirtd",
	}
}
