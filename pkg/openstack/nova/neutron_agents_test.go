package nova

import "testing"

func TestAPageOfAgentsThatRepeatsEndsTheirList(t *testing.T) {
	page := says(`{"agents": [{"id": "a", "agent_type": "OVN Controller agent", "host": "compute-1", "alive": false},
		{"id": "b", "agent_type": "OVN Controller agent", "host": "compute-2", "alive": true}],
		"agents_links": [{"rel": "next", "href": "/v2.0/agents?marker=b"}]}`)
	simulated(t, page, func(*cloud, *Options) {}, func(t *testing.T, _ *cloud, client *Client) {
		if agents, err := client.NetworkAgents(t.Context()); err != nil || !agents.LacksNetwork("compute-1") {
			t.Errorf("got %v, %v; want the dead agent of compute-1", agents, err)
		}
	})
}

func TestLacksNetwork(t *testing.T) {
	other := NetworkAgent{Host: "other", Alive: true}
	sriov, nameless := NetworkAgent{Host: "compute-1", Alive: true, IsForDevices: true}, NetworkAgent{Host: deletedChassis}
	for name, c := range map[string]struct {
		agents NetworkAgents
		want   bool
	}{
		"its agent is dead":            {NetworkAgents{{Host: "Compute-1"}, other}, true},
		"one of its agents lives":      {NetworkAgents{{Host: "compute-1"}, {Host: "compute-1", Alive: true}, other}, false},
		"all agents are dead":          {NetworkAgents{{Host: "compute-1"}, {Host: "other"}}, false},
		"it has no agent":              {NetworkAgents{other}, false},
		"an old name's agent stays":    {NetworkAgents{{Host: "compute-1.old"}, other}, false},
		"only its SR-IOV agent lives":  {NetworkAgents{{Host: "compute-1"}, sriov, other}, true},
		"it has only an SR-IOV agent":  {NetworkAgents{sriov, nameless, other}, false},
		"it has deleted its chassis":   {NetworkAgents{nameless, other}, true},
		"another host has deleted its": {NetworkAgents{{Host: "compute-1", Alive: true}, nameless}, false},
		"a policy hides the agents":    {nil, false},
	} {
		if got := c.agents.LacksNetwork("compute-1"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
