package check

import (
	"cmp"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// checkReconnectRounds reports connections that Pacemaker retries for too long, or forever, before it fences their
// host.
func (ck *checker) checkReconnectRounds(c cib.Config, h computeHosts) {
	var endless, slow []string
	for _, n := range h.nodes {
		connection, _ := c.Primitive(n.name)
		if !connection.IsConnection() {
			continue
		}
		round := c.ReconnectRound(connection)
		expiry, _ := cib.Duration(cmp.Or(connection.Meta["failure-timeout"], c.RscDefaults["failure-timeout"]))
		switch {
		case expiry > 0 && expiry < round.Length():
			endless = append(endless, n.name)
		case round.Start > cib.StartTimeout:
			slow = append(slow, n.name)
		}
	}
	const remedy = "run nova-evac setup --apply"
	members := count(len(c.Members()), "controller")
	if len(endless) > 0 {
		ck.add(Warning, Timeout, soleName(endless),
			fmt.Sprintf("A host that dies with its controller may never be fenced: "+
				"the failure-timeout of %s may expire before Pacemaker has tried to connect "+
				"from %s", abridged(endless), members), remedy)
	}
	if len(slow) > 0 {
		ck.add(Hint, Timeout, soleName(slow), fmt.Sprintf("A host that dies with its controller is fenced late: "+
			"the start timeout of %s is above %v, and Pacemaker tries from %s", abridged(slow), cib.StartTimeout,
			members), remedy)
	}
}
