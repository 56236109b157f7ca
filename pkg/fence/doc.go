// Package fence implements nova-evac's two fence agents. Neither controls power. Pacemaker calls them around the
// device that does, in a fencing topology like this one:
//
//	level 1: fence_nova_patience (optional)
//	level 2: the power device, then fence_nova_evac
//
// [Hook] is fence_nova_evac. It records that a host was powered off, which makes a supervisor evacuate it. To follow a
// host through the code, start with the off action in hook.go.
//
// [Patience] is fence_nova_patience. It spares hosts that became unreachable together, if they respond within a grace
// period. network_failure.go has its rules, and patience.go the probing.
//
// Both embed [Protocol], which implements the fence-agents API.
package fence
