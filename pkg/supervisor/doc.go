// Package supervisor is what runs on every controller. It watches the records of fenced hosts, and claims those without
// a live owner. It evacuates them, powers them on, and returns them to service.
//
//	round -> takeover -> claim -> evacuator    moves the instances of one host
//	watch -> lifecycle.Decide -> claim         powers it on, releases it, returns it to service
//
// A claim is the right to act on one record. The packages of this folder get what they need, and never a Supervisor:
// facts has what the controller knows, and findings what its loops have found. guard holds new evacuations, and vetoes
// has the operators' objections. queues, inbound and proofs keep a host from starting too early.
//
// # The loops
//
//	round           after each change; every second under a claim    reads the records, and claims hosts
//	evacuator       one for each claim                               runs the engine, and probes the host's power
//	watch           every 5 s                                        carries out each later step
//	quorum lease    every second under a claim
//	heartbeats      every 2.5 s after a controller's loss            finds the end of the gap in Nova's messaging
//	markers         every 30 s                                       restores lost records, removes outlived markers
//	releases        every 2 minutes for a released host              shows the release in the marker, for a gate
//
// The others are described in their packages: destinations, gates, queues, reserve, hostmonitor, parking, guests, hangs,
// sharing, lifesign, detection, bmcproof, verifier and hostnetwork. Supervisor.wire chooses them. A shell, a records
// file, a survey and a rehearsal each name the Duties that they leave out. The main loop never queries Nova, so that a
// hanging API delays no takeover. In the watch, the first supervisor by name acts, and each other one has its turn half
// a minute after its predecessor.
//
// A loop polls, decides and acts; a notification only wakes it. Three things notify: Pacemaker's alerts, the hook on
// this controller, and the CIB's file, which Pacemaker replaces after each change. Alerts about a connection or a fence
// device reach only the controller that runs it, and Nova's services and the health attributes send none.
//
// # Ownership, failover and quorum
//
// An owner is dead if Pacemaker reports its node as offline and clean, or reports that its node is a member and the
// resource is not running there. A supervisor also takes over from its predecessor on the same node, and from a shell
// command on that node whose lock is free. If the owner's node was removed from the cluster, `resume` of a host that is
// not held declares the owner dead. Nothing else permits a takeover, because Nova accepts a second evacuation of an
// instance that is being rebuilt.
//
// A supervisor that holds a claim checks quorum every second. Without quorum, or without a response for 3 s, it sends
// no request and writes nothing. It checks again after each claim, because a write that was in flight when the cluster
// split is applied in every partition.
//
// # Lost records
//
// Any supervisor rewrites a record that has vanished, or is older than its marker. A record that reappears through a
// rollback of the CIB is deleted again by the supervisors that saw its host return.
package supervisor
