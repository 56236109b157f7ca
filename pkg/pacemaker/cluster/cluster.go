package cluster

import (
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// View is a snapshot of the cluster as seen from one node.
type View struct {
	// Quorum is true if this node's partition has quorum.
	Quorum bool
	// MaintenanceMode is true while the whole cluster is in maintenance mode.
	MaintenanceMode bool
	// Nodes holds full members and remote nodes by name.
	Nodes map[string]Node
	// Supervisors is the set of nodes on which Pacemaker has an instance of the nova-evacuate resource, whether
	// running, failed or still stopping.
	Supervisors map[string]bool
}

// Node is the state of a node as Pacemaker reports it.
type Node struct {
	Online bool
	// Unclean is true if Pacemaker does not know the node's state and wants to fence it. Until it is fenced, the
	// node may be alive.
	Unclean bool
	// Pending is true while the node is joining and Pacemaker does not yet know what runs there.
	Pending bool
	Remote  bool
	// MaintenanceMode is true if the node is in maintenance mode, so that Pacemaker does not manage it.
	MaintenanceMode bool
	// Standby is true if the node may run no resources.
	Standby bool
}

// Live reports whether the node is online, has finished joining, and is not unclean.
func (n Node) Live() bool { return n.Online && !n.Unclean && !n.Pending }

// CountMembers returns how many full members are live and not among leaving, and how many there are.
func (v View) CountMembers(leaving []string) (staying, all int) {
	for name, n := range v.Nodes {
		if n.Remote {
			continue
		}
		all++
		if n.Live() && !slices.Contains(leaving, name) {
			staying++
		}
	}
	return staying, all
}

// IsStarting reports whether not even this node has joined. Until the first DC is elected, which takes dc-deadtime
// (20 seconds by default), Pacemaker shows every node as unclean.
func (v View) IsStarting() bool {
	live, all := v.CountMembers(nil)
	return !v.Quorum && live == 0 && all > 0
}

// HasSupervisor reports whether a supervisor runs. Local also lists the commands that evacuate a single host.
func (v View) HasSupervisor() bool {
	for name, runs := range v.Supervisors {
		if _, isCommand := record.OwnerNode(name); runs && !isCommand {
			return true
		}
	}
	return false
}

// HasLostMember reports whether a full member has to be fenced.
func (v View) HasLostMember() bool {
	for _, n := range v.Nodes {
		if n.Unclean && !n.Remote {
			return true
		}
	}
	return false
}

// OwnerState is the liveness of a record's owner according to the cluster.
type OwnerState int

// The states of an owner. Only OwnerNodeGone and OwnerStopped allow another supervisor to take over.
const (
	// OwnerNodeUnknown: the cluster has no such node, so the owner's liveness cannot be determined.
	OwnerNodeUnknown OwnerState = iota
	// OwnerNodeUnfenced: the node is offline and not fenced, so the owner may be alive.
	OwnerNodeUnfenced
	// OwnerNodeUnsure: the node is joining, or is about to be fenced.
	OwnerNodeUnsure
	// OwnerInShell: the node is live, and the owner is a command run from a shell, which Pacemaker does not track.
	OwnerInShell
	// OwnerRuns: the node is live, and its supervisor runs.
	OwnerRuns
	// OwnerNodeGone: the node is offline and clean: it was fenced, or shut down gracefully.
	OwnerNodeGone
	// OwnerStopped: the node is live, and no supervisor runs there.
	OwnerStopped
)

// Owner returns the state of a record's owner.
func (v View) Owner(owner string) OwnerState {
	node, shell := record.OwnerNode(owner)
	n, known := v.Nodes[node]
	switch {
	case !known:
		return OwnerNodeUnknown
	case n.Live() && shell:
		return OwnerInShell
	case n.Live() && v.Supervisors[node]:
		return OwnerRuns
	case n.Live():
		return OwnerStopped
	case !n.Online && n.Unclean:
		return OwnerNodeUnfenced
	case !n.Online && !n.Pending:
		return OwnerNodeGone
	}
	return OwnerNodeUnsure
}

// Gone reports whether the owner can no longer act, so that a takeover is safe.
func (s OwnerState) Gone() bool { return s == OwnerNodeGone || s == OwnerStopped }

// Runs reports whether the owner's node is live and, as far as the cluster knows, the owner runs there.
func (s OwnerState) Runs() bool { return s == OwnerRuns || s == OwnerInShell }

// Explain describes the owner's state for an operator and, where it blocks a takeover, how to resolve it.
func (s OwnerState) Explain(owner string) string {
	node, _ := record.OwnerNode(owner)
	switch s {
	case OwnerNodeUnknown:
		return fmt.Sprintf("owner %s: the cluster has no node %s, and cannot tell whether it is dead; if it is, run "+
			"'nova-evac resume HOST' so that another supervisor takes over", owner, node)
	case OwnerNodeUnfenced:
		return fmt.Sprintf("owner %s: its node is offline but not fenced yet, so it may be alive; if it is not "+
			"fenced within a minute, power it off, verify that it is off, then run "+
			"'stonith_admin --confirm=%s'", owner, node)
	case OwnerNodeUnsure:
		return fmt.Sprintf("owner %s: its node is joining or about to be fenced, so its state is not known yet", owner)
	case OwnerInShell:
		return fmt.Sprintf("owner %s: a nova-evac command in a shell on %s; if that has died, the supervisor on %s "+
			"takes over, or 'nova-evac host' on that node", owner, node, node)
	case OwnerRuns:
		return "its supervisor runs"
	case OwnerNodeGone:
		return "its node is offline and clean"
	default:
		return "no supervisor runs on its node any more"
	}
}
