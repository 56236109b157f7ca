// Package permit has the one table between an operator's objections, the vetoes, and the actions that nova-evac takes
// on its own initiative. It does no I/O. An operator's explicit command is no such action, and does not ask the table.
package permit

import "github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"

// Vetoes is a set of objections to what nova-evac might do to one host.
type Vetoes uint

// None is the empty set.
const None Vetoes = 0

// The vetoes. If several prevent an action, status names the first.
const (
	// Held is the hold of 'nova-evac hold'.
	Held Vetoes = 1 << iota
	// Disarmed is a window of 'nova-evac disarm'.
	Disarmed
	// ShutDown means that the host had shut down cleanly before it was fenced, or has not come back from a cold start.
	ShutDown
	// ConfirmedOff means that an operator has confirmed or declared that the host is off.
	ConfirmedOff
	// KeepOff is power_on=never.
	KeepOff
	// ClusterMaintenance and NodeMaintenance are Pacemaker's maintenance modes.
	ClusterMaintenance
	NodeMaintenance
	// ConnectionStopped means that an operator has stopped or unmanaged a remote node's connection.
	ConnectionStopped
	// Standby is Pacemaker's standby mode.
	Standby
	// Disabled means that an operator has disabled the host in Nova.
	Disabled
	// FoundOff means that a remote node was already off when it was fenced, and no running instance waits for it.
	FoundOff
)

const (
	// ChosenWait has the vetoes with which an operator chooses that instances wait. Instances that are down because of
	// any other veto page. These come first in the order of the vetoes.
	ChosenWait = Held | Disarmed
	// MaintenanceMode has the vetoes that declare a period of maintenance.
	Maintenance = Disarmed | ClusterMaintenance | NodeMaintenance
	// handsOff are the ways to say that somebody may be working on a machine.
	handsOff = Held | Maintenance | ConnectionStopped | Standby
)

var clauses = map[Vetoes]string{
	Held:               "an operator holds it",
	ShutDown:           "it has not failed",
	ConfirmedOff:       "an operator has confirmed that it is off, and may be working on it",
	FoundOff:           "it was already off, so somebody may be working on it",
	KeepOff:            "power_on=never is set",
	ClusterMaintenance: "the cluster is in maintenance mode",
	NodeMaintenance:    "it is in maintenance mode",
	Disarmed:           "it is disarmed",
	ConnectionStopped:  "its connection is stopped or unmanaged",
	Standby:            "it is in standby",
	Disabled:           "an operator has disabled it in Nova",
}

// OfView returns the vetoes that the cluster's state shows for a node.
func OfView(view cluster.View, node string) Vetoes {
	n := view.Nodes[node]
	return ClusterMaintenance.If(view.MaintenanceMode) | NodeMaintenance.If(n.MaintenanceMode) | Standby.If(n.Standby)
}

// OfConnection returns the veto that the configuration of a node's connection shows, if any.
func OfConnection(c cluster.Connection) Vetoes { return ConnectionStopped.If(c.Stopped || c.Unmanaged) }

// If returns v if it applies, and otherwise None.
func (v Vetoes) If(applies bool) Vetoes {
	if applies {
		return v
	}
	return None
}

// Has reports whether v contains any of the given vetoes.
func (v Vetoes) Has(some Vetoes) bool { return v&some != None }

// Against returns the first of the vetoes that prevents an action, or None.
func (v Vetoes) Against(a Action) Vetoes { return (v & table[a].vetoes).first() }

// Allow reports whether none of the vetoes prevents an action.
func (v Vetoes) Allow(a Action) bool { return v.Against(a) == None }

// String returns the first veto as a clause that can follow "because". It is empty for None.
func (v Vetoes) String() string { return clauses[v.first()] }

// first returns the lowest bit.
func (v Vetoes) first() Vetoes { return v & -v }
