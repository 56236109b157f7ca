package check

import (
	"cmp"
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// rounds reports connections that Pacemaker tries for too long, or forever, before it fences their host.
func (ck *checker) rounds(c cibconfig.Config, h hosts) {
	var endless, slow []string
	for _, n := range h.nodes {
		connection, _ := c.Primitive(n.name)
		if !connection.IsConnection() {
			continue
		}
		round := c.ReconnectRound(connection)
		expiry, _ := cibconfig.Duration(cmp.Or(connection.Meta["failure-timeout"], c.RscDefaults["failure-timeout"]))
		switch {
		case expiry > 0 && expiry < round.Length():
			endless = append(endless, n.name)
		case round.Start > cibconfig.StartTimeout:
			slow = append(slow, n.name)
		}
	}
	const do = "run nova-evac setup --apply"
	members := number(len(c.Members()), "controller")
	if len(endless) > 0 {
		ck.add(Warning, Timeout, sole(endless), fmt.Sprintf("A host that dies with its controller may never be fenced: "+
			"the failure-timeout of %s may expire before Pacemaker has tried to connect from %s", some(endless), members), do)
	}
	if len(slow) > 0 {
		ck.add(Hint, Timeout, sole(slow), fmt.Sprintf("A host that dies with its controller is fenced late: "+
			"the start timeout of %s is above %v, and Pacemaker tries from %s", some(slow), cibconfig.StartTimeout, members), do)
	}
}
