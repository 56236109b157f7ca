// Package fence implements nova-evac's fence agents. None controls power. Pacemaker calls them around the device that
// does, in fencing levels like these:
//
//	remote node, level 1: fence_nova_patience
//	             level 2: the power device, then fence_nova_evac
//	full member, level 1: fence_nova_rejoin, the power device, then fence_nova_evac
//
// [Hook] is fence_nova_evac. It records that a host was powered off, which makes a supervisor evacuate it. To follow a
// host through the code, start with the off action in hook.go.
//
// [Patience] is fence_nova_patience, and [Rejoin] is fence_nova_rejoin. They spare a host that has only lost its network,
// by the rules of package sparing.
//
// All embed [Protocol], which implements the fence-agents API.
package fence
