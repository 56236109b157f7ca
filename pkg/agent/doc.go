// Package agent is the folder of what Pacemaker and systemd start.
//
//	on a controller      Pacemaker --> resource --> daemon, which runs a supervisor
//	                     the fencer --> fence, the last device of a fencing level
//	on a compute host    systemd --> gate, before nova-compute; depart, when pacemaker_remote stops
//	                     systemd --> monitor, which answers the supervisors
//
// The hook is the fence agent that records a fenced host. It must succeed whatever Nova's state, so it records the host
// under its plug, which package hostname resolves later. A failure to set forced_down never fails its action off,
// because Pacemaker would keep retrying that while everything else waits. The gate holds nova-compute back until a
// supervisor has released the host.
package agent
