package cibconfig

// ActionLimit is the parameter for how many actions of a fence device Pacemaker runs concurrently, by default one.
// NoActionLimit is its value for any number.
const (
	ActionLimit   = "pcmk_action_limit"
	NoActionLimit = "-1"
)

// Hooks are the fence devices that record a fenced host: those of nova-evac's
// own agent, and those of fence_compute, which nova-evac replaces.
func (c Config) Hooks() []Primitive {
	return append(c.OfType("fence_nova_evac"), c.OfType("fence_compute")...)
}

// NodeNames are the full members and the remote nodes of the cluster, by name.
func (c Config) NodeNames() []string {
	nodes := c.Members()
	for _, r := range c.Remotes() {
		nodes = append(nodes, r.Name)
	}
	return nodes
}
