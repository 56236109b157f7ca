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
}

// layer2Agents are the values of agent_type (neutron_lib/constants.py, neutron/common/ovn/constants.py). OVN lists the
// ovn-controller of a host that is also a gateway under a type of its own.
var layer2Agents = []string{
	"OVN Controller agent", "OVN Controller Gateway agent", "Open vSwitch agent", "Linux bridge agent",
	"NIC Switch agent", "Macvtap agent",
}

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
	listed, err := list[networkAgent](ctx, c, r, "agents")
	var agents NetworkAgents
	for _, a := range listed {
		if slices.Contains(layer2Agents, a.Type) && a.Alive != nil {
			agents = append(agents, NetworkAgent{Host: a.Host, Alive: *a.Alive})
		}
	}
	return agents, err
}

// AreDeadOn reports whether a host has agents, and none of them is alive.
func (all NetworkAgents) AreDeadOn(host string) bool {
	isListed := false
	for _, a := range all {
		if !strings.EqualFold(a.Host, host) {
			continue
		}
		if a.Alive {
			return false
		}
		isListed = true
	}
	return isListed
}

// LacksNetwork reports whether a host's agents are dead while another host's agent is alive. If all are dead, the fault
// is that of Neutron or of its broker.
func (all NetworkAgents) LacksNetwork(host string) bool {
	return all.AreDeadOn(host) && slices.ContainsFunc(all, func(a NetworkAgent) bool { return a.Alive })
}
