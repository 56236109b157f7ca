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
	// simulationTimeout limits a run on a file, which may also execute the transition. With 120 remote nodes that took
	// more than 30 s on two shared CPUs.
	simulationTimeout = 5 * time.Minute
)

// Simulation is the transition that Pacemaker's scheduler would run, as computed by crm_simulate.
type Simulation struct {
	// Fenced are the nodes that Pacemaker would fence.
	Fenced []string
	// Resources are the states that all resources would have afterwards.
	Resources []Resource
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

// Simulate computes what Pacemaker would do with the CIB in the file cib after events such as --node-fail=ctl1. It
// writes the resulting CIB to the file after, and does not affect any cluster. The CIB must have a resource.
//
// One run injects the events, and another executes the transition. A run that does both closes its XML after the
// events, and reports success (inject_modify_config_xml in lib/pacemaker; seen on Pacemaker 3.0.0).
func (Pacemaker) Simulate(ctx context.Context, cib, after string, events ...string) (Simulation, error) {
	injected := after + ".in"
	if _, _, err := run(ctx, simulationTimeout, "crm_simulate", injectArgs(cib, injected, events)...); err != nil {
		return Simulation{}, err
	}
	out, _, err := run(ctx, simulationTimeout, "crm_simulate", transitionArgs(injected, after)...)
	if err != nil {
		return Simulation{}, err
	}
	return parseSimulation(out)
}

// injectArgs avoids --save-input, whose CIB is invalid: it includes the implicit resources of guest nodes.
func injectArgs(from, to string, events []string) []string {
	return append([]string{"--quiet", "--quorum=true", "--xml-file=" + from, "--save-output=" + to}, events...)
}

func transitionArgs(from, to string) []string {
	return []string{"--simulate", "--xml-file=" + from, "--save-output=" + to, "--output-as=xml"}
}

func parseSimulation(out []byte) (Simulation, error) {
	root, err := readXML("crm_simulate", out, "transition", "revised_cluster_status/resources")
	if err != nil {
		return Simulation{}, err
	}
	s := Simulation{Resources: resources(root.Child("revised_cluster_status").Child("resources"))}
	for _, f := range root.Find("transition", "fencing_action") {
		s.Fenced = append(s.Fenced, f.Attr("target"))
	}
	return s, nil
}

// Scores records, by resource and node, whether the scheduler lets the resource run there.
type Scores map[string]map[string]bool

// May reports whether Pacemaker would let a resource, or a group, run on a node.
func (s Scores) May(id, node string) bool { return s[id][node] }

// Scores returns the placement scores of the live cluster.
func (Pacemaker) Scores(ctx context.Context) (Scores, error) {
	return queryScores(ctx, scoresTimeout, "--live-check")
}

// ScoresOf returns the placement scores of the CIB in a file.
func (Pacemaker) ScoresOf(ctx context.Context, cib string) (Scores, error) {
	return queryScores(ctx, simulationTimeout, "--xml-file="+cib)
}

func queryScores(ctx context.Context, timeout time.Duration, source string) (Scores, error) {
	out, _, err := run(ctx, timeout, "crm_simulate", scoresArgs(source)...)
	if err != nil {
		return nil, err
	}
	return parseScores(out)
}

func scoresArgs(source string) []string { return []string{source, "--show-scores", "--output-as=xml"} }

func parseScores(out []byte) (Scores, error) {
	root, err := readXML("crm_simulate", out, "allocations")
	if err != nil {
		return nil, err
	}
	s := Scores{}
	for _, w := range root.Find("allocations", "node_weight") { // several for a node, one for each step
		id, _, _ := strings.Cut(w.Attr("id"), ":")
		if s[id] == nil {
			s[id] = map[string]bool{}
		}
		before, known := s[id][w.Attr("node")]
		s[id][w.Attr("node")] = (before || !known) && w.Attr("score") != "-INFINITY"
	}
	return s, nil
}
