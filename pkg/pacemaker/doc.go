// Package pacemaker is the folder of the access to the cluster.
//
//	bmc        proves that a new fence device would switch its own machine, and reads the event log
//	cluster    its state: membership, fencings, attributes, power
//	store      the records, in its configuration
//	cib        parses that configuration
//	tools      runs Pacemaker's programs for them
//
// It runs programs because ClusterLabs/go-pacemaker cannot write, and its cgo rules out a static binary. A node is a
// machine under its name in the cluster: a full member, or a remote node.
//
// A record is an nvpair in the CIB's configuration. That is on every controller's disk, whereas node attributes would
// be lost at a fencing. Pacemaker ignores property sets whose ID it does not know. A record is updated by
// compare-and-swap, and sparingly, because each write delays the next fencing.
package pacemaker
