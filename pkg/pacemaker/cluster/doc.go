// Package cluster is the interface to Pacemaker's cluster state. Liveness is never inferred from a timeout: a node is
// dead only when Pacemaker reports it.
//
//	View         members, quorum, and where supervisors run
//	Coverage     whose failure would lead to a record
//	Fencing      one entry of the fencer's history; a Witness finds its cause
//	Power        powers, probes and bans compute hosts
//	Local        stands in for Pacemaker if the records are in a file
//
// Supervisors, gates and fence agents of different versions talk through node attributes, so their names and formats
// are fixed. Each constant of the types Attribute and NodeList says who writes it, and why. These attributes are
// private: they are not in the CIB, and start no transition. Pacemaker drops a node's attributes when it leaves. Those
// about a fencing are therefore stored under KeyOf, and can last until the whole cluster stops.
package cluster
