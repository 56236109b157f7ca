package setup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
)

// errInvalidResult means that crm_verify finds a fault in the patched configuration that the current one lacks.
var errInvalidResult = errors.New("the resulting configuration would be invalid")

// Prepared is the patch that applies the missing steps, and the configuration that results from it.
type Prepared struct {
	patch      Patch
	cluster    cib.Config
	singletons []string // as in Input
}

// Prepare builds the patch for the missing steps, and has Pacemaker simulate host failures with it, which may add
// problems to plan. If Pacemaker cannot check the configuration, Prepare fails if a.Writing is set and steps are
// missing; otherwise it adds a note. If the simulation shows that remote nodes cannot begin to be spared, Prepare
// replaces plan with one that leaves them out.
func (a *Applier) Prepare(ctx context.Context, text []byte, in Input, plan *Proposal) (prepared Prepared, err error) {
	if plan.Blocked() {
		return prepared, nil
	}
	prepared, after, err := a.patched(ctx, text, in, plan.Missing())
	switch {
	case err == nil:
		err = a.simulate(ctx, after, prepared.cluster, plan)
	case errors.Is(err, errInvalidResult), a.Writing && len(plan.Missing()) > 0:
		return prepared, fmt.Errorf("nothing was written: %w", err)
	}
	prepared.singletons = in.singletons
	addsPatience := len(in.Cluster.OfType(cib.Patience)) == 0
	if len(plan.splitBrainRisks) > 0 && addsPatience && !in.Patience {
		in.singletons = plan.splitBrainRisks
		*plan = New(in)
		return a.Prepare(ctx, text, in, plan)
	}
	if err != nil && ctx.Err() == nil {
		plan.Notes = append(plan.Notes, fmt.Sprintf("Pacemaker could not simulate a host failure: %v", err))
		err = nil
	}
	return prepared, err
}

// patched builds the patch for steps, and returns the resulting CIB.
func (a *Applier) patched(
	ctx context.Context, text []byte, in Input, steps []Step,
) (prepared Prepared, after []byte, err error) {
	if prepared.patch, err = NewPatch(text, steps); err != nil {
		return prepared, nil, err
	}
	if !prepared.patch.Empty() {
		if text, err = a.dryRun(ctx, text, prepared.patch); err != nil {
			return prepared, nil, err
		}
	}
	prepared.cluster, err = cib.Parse(text)
	prepared.cluster.UseAgentsOf(in.Cluster)
	return prepared, text, err
}

// simulate has Pacemaker compute what it would do with a CIB when a host fails.
func (a *Applier) simulate(ctx context.Context, text []byte, config cib.Config, plan *Proposal) error {
	var remotes []string
	for _, r := range config.Remotes() {
		remotes = append(remotes, r.Name)
	}
	text, err := ForSimulation(text, remotes)
	if err != nil {
		return err
	}
	start, err := a.tempFile("cib.xml", string(text))
	if err != nil {
		return err
	}
	return plan.Simulate(config, fileSimulator{
		ctx: ctx, members: config.Members(),
		start: start, up: filepath.Join(a.dir, "up.xml"), after: filepath.Join(a.dir, "then.xml"),
	})
}

// fileSimulator is the Simulator that runs crm_simulate.
type fileSimulator struct {
	ctx     context.Context
	members []string
	// start, up and after are the CIB files: initially, with all controllers started, and after an event.
	start, up, after string
}

func (s fileSimulator) Start() (cluster.Simulation, error) {
	var events []string
	for _, name := range s.members {
		events = append(events, "--node-up="+name)
	}
	return cluster.Pacemaker{}.Simulate(s.ctx, s.start, s.up, events...)
}

func (s fileSimulator) Inject(event string) (cluster.Simulation, error) {
	return cluster.Pacemaker{}.Simulate(s.ctx, s.up, s.after, event)
}

func (s fileSimulator) Scores() (cluster.Scores, error) {
	return cluster.Pacemaker{}.ScoresOf(s.ctx, s.up)
}

// Verify returns an error if applying p would leave the cluster incomplete: an agent is not installed on this node,
// or a step of the plan would still be missing.
func (p Prepared) Verify(ctx context.Context, in Input, plan Proposal) error {
	if err := findAgents(ctx, plan.Missing()); err != nil {
		return err
	}
	in.Cluster, in.singletons = p.cluster, p.singletons
	if missing := New(in).Missing(); len(missing) > 0 {
		return fmt.Errorf("nothing was written: after the patch, the cluster would still lack %s; run 'nova-evac "+
			"setup --diff' and make the changes manually", missing[0].Change.Summary())
	}
	return nil
}

// findAgents fails if Pacemaker cannot find the agent of a new resource on this controller. If the hook were missing,
// its fencing levels would fail, and no host could be fenced any more.
func findAgents(ctx context.Context, steps []Step) error {
	for _, agent := range NewAgents(steps) {
		if _, _, err := tools.Run(ctx, 0, "crm_resource", "--show-metadata", agent); err != nil {
			return fmt.Errorf("nothing was written: Pacemaker cannot find the agent %s on this node. Install it on "+
				"every controller (docs/installing.md), then run setup again: %w", agent, err)
		}
	}
	return nil
}

// dryRun applies a patch to a copy of the CIB, has Pacemaker check that copy, and returns it.
func (a *Applier) dryRun(ctx context.Context, text []byte, patch Patch) ([]byte, error) {
	before, err := a.tempFile("before.xml", string(text))
	if err != nil {
		return nil, err
	}
	diff, err := a.tempFile("patch.xml", patch.Text())
	if err != nil {
		return nil, err
	}
	patched, _, err := tools.Run(ctx, 0, "crm_diff", "--original", before, "--patch", diff)
	if err == nil && len(bytes.TrimSpace(patched)) == 0 {
		err = errors.New("crm_diff printed nothing")
	}
	if err != nil {
		return nil, fmt.Errorf("test the patch: %w", err)
	}
	findings, err := a.verify(ctx, patched)
	if err != nil {
		return nil, err
	}
	if len(findings) == 0 {
		return patched, nil // skip the second crm_verify, which takes many seconds with hundreds of hosts
	}
	existing, err := a.verify(ctx, text)
	if err != nil {
		return nil, err
	}
	for _, finding := range findings {
		if !slices.Contains(existing, finding) {
			return nil, fmt.Errorf("%w: crm_verify reports: %s", errInvalidResult, finding)
		}
	}
	if len(existing) > 0 && a.Note != nil {
		a.Note("The current configuration already has a problem (crm_verify -VV --live-check): " + existing[0])
	}
	return patched, nil
}

// verify returns the faults that Pacemaker finds in a CIB's configuration.
func (a *Applier) verify(ctx context.Context, text []byte) ([]string, error) {
	text, err := ForVerification(text)
	if err != nil {
		return nil, err
	}
	file, err := a.tempFile("verify.xml", string(text))
	if err != nil {
		return nil, err
	}
	findings, err := tools.Verify(ctx, file)
	if err != nil {
		return nil, fmt.Errorf("check the configuration: %w", err)
	}
	return findings, nil
}
