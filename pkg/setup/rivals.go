package setup

import (
	"slices"

	agents "github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
)

// rejectRivals blocks on agents that evacuate as well, or tell Nova that a host is down or up. nova-evac under the name
// of such an agent is no rival.
func (b *builder) rejectRivals() {
	rivals := []string{agents.NovaEvacuate.Name, agents.FenceCompute.Name, agents.FenceEvacuate.Name}
	// These two wait for the attribute evacuate, which nova-evac maintains only under the name NovaEvacuate.
	if !slices.ContainsFunc(b.c.OfType(agentType), func(p cibconfig.Primitive) bool { return p.Alias != "" }) {
		rivals = append(rivals, "NovaCompute", "nova-compute-wait")
	}
	for _, p := range b.c.Primitives {
		if p.Alias == "" && slices.Contains(rivals, p.Type) {
			b.block("%s (%s) also handles evacuations, so instances could run on two hosts (split brain). Remove it "+
				"from the cluster and from the fencing levels, then run setup again", p.ID, p.Agent())
		}
	}
}
