package cib

// Hook is the type of nova-evac's fence device that records a fenced host.
const Hook = "fence_nova_evac"

// ActionLimit is the parameter that limits how many actions of a fence device Pacemaker runs concurrently. The default
// is one, and NoActionLimit removes the limit.
const (
	ActionLimit   = "pcmk_action_limit"
	NoActionLimit = "-1"
)

// Hooks returns the fence devices that record a fenced host: those of nova-evac's own agent, and those of
// fence_compute, which nova-evac replaces.
func (c Config) Hooks() []Primitive {
	return append(c.OfType(Hook), c.OfType("fence_compute")...)
}

// NodeNames returns the names of all full members and remote nodes.
func (c Config) NodeNames() []string {
	nodes := c.Members()
	for _, r := range c.Remotes() {
		nodes = append(nodes, r.Name)
	}
	return nodes
}
