package cluster

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// FenceActions returns the actions that each of the given fence agent types supports. It omits an agent that is not
// installed on this node or fails to print its metadata.
func (Pacemaker) FenceActions(ctx context.Context, types []string) map[string][]string {
	offered := map[string][]string{}
	for _, agentType := range types {
		if _, seen := offered[agentType]; seen {
			continue
		}
		if out, _, err := run(ctx, 0, "stonith_admin", "--metadata", "--agent", agentType); err == nil {
			offered[agentType] = parseActions(out)
		}
	}
	return offered
}

// parseActions returns the actions in an agent's metadata, or nil if the metadata cannot be parsed.
func parseActions(metadata []byte) (actions []string) {
	agent, _ := cib.ParseElement(metadata)
	for _, a := range agent.Find("actions", "action") {
		actions = append(actions, a.Attr("name"))
	}
	return actions
}
