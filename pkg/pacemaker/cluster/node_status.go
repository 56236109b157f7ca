package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// NodeStatus is what the CIB's status shows about a node that Pacemaker may want to fence.
type NodeStatus struct {
	// ID is corosync's ID of a full member.
	ID string
	// Joined is true while the cluster counts the node as a member. Its loss may not have been detected yet.
	Joined bool
	// Expected is true for a full member that has neither left cleanly nor been fenced.
	Expected bool
	// Terminate is true if an operator has asked for the node's fencing, as 'crm node fence' does.
	Terminate bool
	// StopFailed is true if a stop, or another action with on-fail=fence, has failed on the node.
	StopFailed bool
	// Singletons are the resources on the node that may run only once in the cluster. Pacemaker starts them elsewhere
	// as soon as it considers the node fenced.
	Singletons []string
}

// StatusOf returns the status of a node. It is zero if the CIB has none.
func StatusOf(c cib.Config, node string) NodeStatus {
	state := stateOf(c.Status, node)
	s := NodeStatus{
		ID: state.Attr("id"), Joined: StatusBool(state.Attr("in_ccm")), Expected: state.Attr("expected") == "member",
	}
	for _, pair := range state.Find("transient_attributes", "instance_attributes", "nvpair") {
		s.Terminate = s.Terminate || pair.Attr("name") == "terminate" && StatusBool(pair.Attr("value"))
	}
	results := resultsOn(state)
	for _, id := range slices.Sorted(maps.Keys(results)) {
		resource, known := c.Primitive(id)
		s.StopFailed = s.StopFailed || results[id].demandsFencing(c, resource)
		if known && c.IsSingleton(resource) && results[id].Runs() {
			s.Singletons = append(s.Singletons, id)
		}
	}
	return s
}

// demandsFencing reports whether Pacemaker fences a node for this result of a resource.
func (r Result) demandsFencing(c cib.Config, resource cib.Primitive) bool {
	if r.Failure == "" {
		return false
	}
	operation, _ := resource.Operation(r.Failure)
	onFail := cmp.Or(operation.OnFail, c.OpDefaults["on-fail"])
	return onFail == "fence" || r.Failure == "stop" && onFail != "block" && onFail != cib.OnFailIgnore
}

// StatusBool parses a boolean in the CIB's status section. Newer versions of Pacemaker write the time at which it
// became true, or 0 for false.
func StatusBool(text string) bool {
	n, err := strconv.ParseInt(text, 10, 64)
	return cib.IsTrue(text) || err == nil && n > 0
}
