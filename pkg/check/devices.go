package check

import (
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// reliability looks for power devices that fence too little, or too much.
func (ck *checker) reliability(c cibconfig.Config, h hosts) {
	for _, p := range c.Primitives {
		if flaw := p.Unreliable(); flaw != "" {
			ck.add(Warning, Power, p.ID,
				"Its agent "+p.Type+" "+flaw+": a machine that it has fenced may still run",
				"fence by the machine's BMC instead (fence_ipmilan, fence_redfish)")
		}
	}
	if c.MayFenceEachOther() && slices.ContainsFunc(h.nodes, func(n node) bool { return !n.remote }) {
		ck.add(Warning, Power, strings.Join(c.Members(), ", "),
			"If the link between the two breaks, they fence each other at the same moment, unless there is a quorum device",
			"pcmk_delay_base="+cibconfig.FenceDelay+" on the power device of the node that is to survive")
	}
}
