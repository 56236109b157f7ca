package nova

import "testing"

func TestLacksNetwork(t *testing.T) {
	other := NetworkAgent{Host: "other", Alive: true}
	for name, c := range map[string]struct {
		agents NetworkAgents
		want   bool
	}{
		"its agent is dead":         {NetworkAgents{{Host: "Compute-1"}, other}, true},
		"one of its agents lives":   {NetworkAgents{{Host: "compute-1"}, {Host: "compute-1", Alive: true}, other}, false},
		"all agents are dead":       {NetworkAgents{{Host: "compute-1"}, {Host: "other"}}, false},
		"it has no agent":           {NetworkAgents{other}, false},
		"an old name's agent stays": {NetworkAgents{{Host: "compute-1.old"}, other}, false},
		"a policy hides the agents": {nil, false},
	} {
		if got := c.agents.LacksNetwork("compute-1"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
