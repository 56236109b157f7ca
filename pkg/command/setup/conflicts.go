package setup

import (
	"slices"

	"github.com/nova-evac/nova-evac/ocf"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// rejectConflictingAgents blocks the proposal if another agent also evacuates, or marks hosts as down or up in Nova.
// nova-evac installed under such an agent's name is no conflict.
func (b *builder) rejectConflictingAgents() {
	conflicting := []string{ocf.NovaEvacuate.Name, ocf.FenceCompute.Name, ocf.FenceEvacuate.Name}
	// These two wait for the attribute evacuate, which nova-evac maintains only under the name NovaEvacuate.
	if !slices.ContainsFunc(b.cfg.OfType(agentType), func(p cib.Primitive) bool { return p.Alias != "" }) {
		conflicting = append(conflicting, "NovaCompute", "nova-compute-wait")
	}
	for _, p := range b.cfg.Primitives {
		if p.Alias == "" && slices.Contains(conflicting, p.Type) {
			b.block("%s (%s) also handles evacuations, so instances could run on two hosts (split brain). Remove it "+
				"from the cluster and from the fencing levels, then run setup again", p.ID, p.Agent())
		}
	}
}
