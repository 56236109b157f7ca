package cluster

import (
	"context"
	"strings"
	"time"
)

const (
	// scoresTimeout limits a run of crm_simulate that only computes a transition. With hundreds of remote nodes that
	// may take longer; it then fails instead of blocking the caller.
	scoresTimeout = 30 * time.Second
	// simulationTimeout limits a run that also executes the transition. With 120 remote nodes that took more than 30 s
	// on two shared CPUs.
	simulationTimeout = 5 * time.Minute
)

// Simulation is the transition that Pacemaker's scheduler would run, as computed by crm_simulate.
type Simulation struct {
	// Fenced are the nodes that Pacemaker would fence.
	Fenced []string
	// Resources are the states that all resources would have afterwards.
	Resources []Resource
	// scores records, by resource and node, whether the resource may run there. It is empty without ShowScores.
	scores map[string]map[string]bool
}

// ShowScores is the crm_simulate option that outputs the placement scores which Simulation.May needs.
const ShowScores = "--show-scores"

// Scores returns the placement scores of the live cluster; see Simulation.May.
func (Pacemaker) Scores(ctx context.Context) (Simulation, error) {
	return simulate(ctx, scoresTimeout, "--live-check", ShowScores)
}

// May reports whether Pacemaker would let a resource, or a group, run on a node.
func (s Simulation) May(id, node string) bool { return s.scores[id][node] }

// Simulate computes what Pacemaker would do with the CIB in the file cib after events such as --node-fail=ctl1. It
// writes the resulting CIB to the file after, and does not affect any cluster.
func (Pacemaker) Simulate(ctx context.Context, cib, after string, events ...string) (Simulation, error) {
	return simulate(ctx, simulationTimeout,
		append([]string{"--simulate", "--quorum=true", "--xml-file=" + cib, "--save-output=" + after}, events...)...)
}

func simulate(ctx context.Context, timeout time.Duration, args ...string) (Simulation, error) {
	out, _, err := run(ctx, timeout, "crm_simulate", append(args, "--output-as=xml")...)
	if err != nil {
		return Simulation{}, err
	}
	return parseSimulation(out)
}

func parseSimulation(out []byte) (s Simulation, err error) {
	root, err := readXML("crm_simulate", out)
	if err != nil {
		return s, err
	}
	for _, f := range root.Find("transition", "fencing_action") {
		s.Fenced = append(s.Fenced, f.Attr("target"))
	}
	s.scores = map[string]map[string]bool{}
	for _, w := range root.Find("allocations", "node_weight") { // several for a node, one for each step of the computation
		id, _, _ := strings.Cut(w.Attr("id"), ":")
		if s.scores[id] == nil {
			s.scores[id] = map[string]bool{}
		}
		before, known := s.scores[id][w.Attr("node")]
		s.scores[id][w.Attr("node")] = (before || !known) && w.Attr("score") != "-INFINITY"
	}
	s.Resources = resources(root.Child("revised_cluster_status").Child("resources"))
	return s, nil
}

// Where returns the nodes on which a resource would run after the transition.
func (s Simulation) Where(id string) (nodes []string) {
	for _, r := range s.Resources {
		if r.ID == id && r.Active {
			nodes = append(nodes, r.Nodes...)
		}
	}
	return nodes
}
