package main

import "github.com/nova-evac/nova-evac/pkg/command/setup"

var setupFormats = formats{"text", "json"}

// setupResult is what `setup --output json` prints. Changes, Problems and Notes are never null.
type setupResult struct {
	// Changed is true if the cluster's configuration has changed, or may have. In a dry run, it is true if it would.
	Changed bool `json:"changed"`
	DryRun  bool `json:"dry_run"`
	// Changes are what the cluster lacked when the command began.
	Changes  []setupChange  `json:"changes"`
	Problems []setupProblem `json:"problems"`
	Notes    []string       `json:"notes"`
	// Tested is true if Pacemaker has simulated host failures with the resulting configuration.
	Tested   bool   `json:"tested"`
	UndoFile string `json:"undo_file,omitempty"`
	// Left is what a removal leaves.
	Left []string `json:"left,omitempty"`
	// ComputeIsUp is true if Nova reports the nova-compute of --remove-host as up.
	ComputeIsUp bool `json:"compute_is_up,omitempty"`
	// Next is the operator's next step.
	Next  string `json:"next,omitempty"`
	Error string `json:"error,omitempty"`
}

type setupChange struct {
	Change  string `json:"change"`
	Current string `json:"current,omitempty"`
	Why     string `json:"why,omitempty"`
}

type setupProblem struct {
	Text   string     `json:"text"`
	Blocks bool       `json:"blocks"`
	Kind   setup.Kind `json:"kind,omitempty"`
}

func newSetupResult(dryRun bool) setupResult {
	return setupResult{DryRun: dryRun, Changes: []setupChange{}, Problems: []setupProblem{}, Notes: []string{}}
}

// addPlan adds a proposal's missing steps and its problems.
func (r *setupResult) addPlan(plan setup.Proposal) {
	r.Tested = plan.Tested
	for _, s := range plan.Missing() {
		r.Changes = append(r.Changes, setupChange{s.Change.Summary(), s.Current, s.Why})
	}
	for _, p := range plan.Problems {
		r.Problems = append(r.Problems, setupProblem(p))
	}
}
