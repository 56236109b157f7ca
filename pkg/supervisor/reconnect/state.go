package reconnect

import (
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// state is what the CIB says about the connections to remote nodes.
type state struct {
	connections []connection
	// unfenced are the lost controllers that still have connections. Their fencing erases those.
	unfenced []string
}

// connection is the cluster's connection to a remote node.
type connection struct {
	host, address string
	// running and starting say what the last actions on the remaining controllers came to.
	running, starting bool
	// failedOn are the remaining controllers on which it has failed.
	failedOn []string
	// dropped is true if a monitor has failed on a remaining controller: the host was lost, not its controller.
	dropped bool
	// orphaned is true if the host counts as a member, though no remaining controller is connected to it.
	// Only the loss of its controller leaves a host so: a stop or a fencing ends its membership.
	orphaned bool
	// pausedUntil is when its pause expires, zero if it has none.
	pausedUntil time.Time
}

func (c connection) paused() bool { return !c.pausedUntil.IsZero() }

// parseState reads a whole CIB. members are the node ids of the remaining controllers, by corosync:
// the CIB shows a loss only when there is a DC again.
func parseState(cibXML []byte, members []string) (state, error) {
	config, err := cib.Parse(cibXML)
	if err != nil {
		return state{}, err
	}
	if config.Status == nil {
		return state{}, errors.New("the CIB lacks its status section")
	}
	var expiries map[string]time.Time
	if slices.ContainsFunc(config.Primitives, func(p cib.Primitive) bool { return config.IDs[pauseID(p.ID)] }) {
		root, err := cib.ParseElement(cibXML) // a Config has no rules, and so no expiry of a pause
		if err != nil {
			return state{}, err
		}
		expiries = pauses(root)
	}
	var s state
	results := cluster.Results(config.Status)
	joined := map[string]bool{}
	var controllers []*cib.Element
	for _, node := range config.Status.Find("node_state") {
		joined[node.Attr("uname")] = cluster.StatusBool(node.Attr("in_ccm"))
		if !cib.IsTrue(node.Attr("remote_node")) {
			controllers = append(controllers, node)
		}
	}
	for _, p := range config.Primitives {
		if !p.IsConnection() {
			continue
		}
		c := connection{host: p.ID, address: cluster.RemoteAddress(p.ID, p.Parameters),
			pausedUntil: expiries[pauseID(p.ID)]}
		for _, node := range controllers {
			name := node.Attr("uname")
			last, known := results[name][p.ID]
			switch {
			case !known:
			// A controller that reboots quickly is in corosync again before its old results are erased.
			case slices.Contains(members, node.Attr("id")) && node.Attr("join") == "member":
				c.note(name, last)
			case last.Runs() && !slices.Contains(s.unfenced, name):
				s.unfenced = append(s.unfenced, name)
			}
		}
		c.orphaned = joined[p.ID] && !c.running && !c.dropped
		s.connections = append(s.connections, c)
	}
	return s, nil
}

// note takes in the last result of the connection on a remaining controller.
func (c *connection) note(controller string, last cluster.Result) {
	switch {
	case last.Starting:
		// The pending start has replaced the entry of the last stop, so last may be an older success.
		c.starting = true
	case last.Pending():
	case last.Runs() && last.Code == 0:
		c.running = true
	case last.Runs(), last.Reason != "": // the reason of a failure outlasts the stop that follows it
		c.failedOn = append(c.failedOn, controller)
		c.dropped = c.dropped || last.Runs() && last.Action == "monitor"
	}
}
