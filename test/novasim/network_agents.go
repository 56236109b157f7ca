package novasim

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// agentDownTime is for how long Neutron has a dead agent as alive, if it has just reported.
const agentDownTime = 75 * time.Second

// setNetworkAgent starts or stops a host's network agent. One that is stopped does not start with its host.
func (c *Cloud) setNetworkAgent(h *host, runs bool) {
	c.countAllOn(h)
	switch {
	case runs:
		h.agentStopped = time.Time{}
	case h.agentStopped.IsZero():
		h.agentStopped = c.now
	}
}

// NetworkAgents is Neutron's list of the layer-2 agents. Each host has one.
func (c *Cloud) NetworkAgents() (agents nova.NetworkAgents) {
	defer c.look()()
	for _, h := range c.hosts {
		isStopped := !h.agentStopped.IsZero() && c.now.Sub(h.agentStopped) >= agentDownTime
		isOff := !h.power && c.now.Sub(h.lastBeat) >= agentDownTime
		agents = append(agents, nova.NetworkAgent{Host: h.name, Alive: !isStopped && !isOff})
	}
	return agents
}

// NetworkAgents lists the layer-2 agents.
func (d Direct) NetworkAgents(context.Context) (nova.NetworkAgents, error) {
	if err := d.available(nova.Neutron); err != nil {
		return nil, err
	}
	return d.Cloud.NetworkAgents(), nil
}
