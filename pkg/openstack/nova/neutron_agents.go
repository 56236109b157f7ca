package nova

import (
	"context"
	"net/url"
	"slices"
	"strings"
)

// NetworkAgent is a layer-2 agent of Neutron, which wires up the ports of a host's guests.
type NetworkAgent struct {
	// Host is the name that Neutron binds ports to, and so that in Nova.
	Host string
	// Alive stays true for agent_down_time, 75 seconds, after the agent's last sign of life. OVN's agents give one when
	// Neutron asks, every 37 seconds or more.
	Alive bool
	// IsForDevices is true for an agent that binds only ports with a device of their own, as with SR-IOV.
	IsForDevices bool
}

// deletedChassis is the host of an ovn-controller that has stopped cleanly, and so has deleted its chassis with its
// host's name (neutron/plugins/ml2/drivers/ovn/agent/neutron_agent.py, DeletedChassis).
const deletedChassis = `("Chassis" register deleted)`

// layer2Agents are the values of agent_type (neutron_lib/constants.py, neutron/common/ovn/constants.py). OVN lists the
// ovn-controller of a host that is also a gateway under a type of its own.
var layer2Agents = []string{
	"OVN Controller agent", "OVN Controller Gateway agent", "Open vSwitch agent", "Linux bridge agent",
}

// deviceAgents are the layer-2 agents that bind no ordinary port.
var deviceAgents = []string{"NIC Switch agent", "Macvtap agent"}

// networkAgent is an agent in Neutron's JSON.
type networkAgent struct {
	ID    string `json:"id"`
	Type  string `json:"agent_type"`
	Host  string `json:"host"`
	Alive *bool  `json:"alive"`
}

func (a networkAgent) id() string { return a.ID }

// NetworkAgents are the layer-2 agents of all hosts.
type NetworkAgents []NetworkAgent

// NetworkAgents lists the layer-2 agents. The list is empty if the network backend has none, or if Neutron's policy
// get_agent hides them.
func (c *Client) NetworkAgents(ctx context.Context) (NetworkAgents, error) {
	r := request{op: "list the network agents", service: network, path: "v2.0/agents",
		query: url.Values{"fields": {"id", "agent_type", "host", "alive"}}}
	listed, err := listUntil(ctx, c, r, "agents", untilRepeated())
	var agents NetworkAgents
	for _, a := range listed {
		isForDevices := slices.Contains(deviceAgents, a.Type)
		if (isForDevices || slices.Contains(layer2Agents, a.Type)) && a.Alive != nil {
			agents = append(agents, NetworkAgent{Host: a.Host, Alive: *a.Alive, IsForDevices: isForDevices})
		}
	}
	return agents, err
}

// untilRepeated ends a list at a page without a new agent. Neutron pages only the agents of its database, and adds all
// of OVN's to each page, which then never seems to be the last (ovn/mech_driver/mech_driver.py, get_agents).
func untilRepeated() func(page []networkAgent) bool {
	seen := map[string]bool{}
	return func(page []networkAgent) bool {
		before := len(seen)
		for _, a := range page {
			seen[a.ID] = true
		}
		return len(seen) == before
	}
}

// AreDeadOn reports whether a host has agents, and none of them is alive. An agent for devices counts only on a host
// without another one. A host without any is taken to have the dead agents that have lost their host's name.
func (all NetworkAgents) AreDeadOn(host string) bool {
	ordinary, forDevices := all.on(host)
	own := ordinary
	if len(own) == 0 {
		own = forDevices
	}
	if len(own) == 0 {
		own, _ = all.on(deletedChassis)
	}
	return len(own) > 0 && !own.anyAlive()
}

func (all NetworkAgents) on(host string) (ordinary, forDevices NetworkAgents) {
	for _, a := range all {
		switch {
		case !strings.EqualFold(a.Host, host):
		case a.IsForDevices:
			forDevices = append(forDevices, a)
		default:
			ordinary = append(ordinary, a)
		}
	}
	return ordinary, forDevices
}

func (all NetworkAgents) anyAlive() bool {
	return slices.ContainsFunc(all, func(a NetworkAgent) bool { return a.Alive })
}

// LacksNetwork reports whether a host's agents are dead while another host's agent is alive. If all are dead, the fault
// is that of Neutron or of its broker.
func (all NetworkAgents) LacksNetwork(host string) bool {
	return all.AreDeadOn(host) && all.anyAlive()
}
