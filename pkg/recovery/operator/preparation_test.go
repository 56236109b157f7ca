package operator

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// fakePower records what is done to the nodes.
type fakePower struct {
	sharedErr error
	steps     []string
}

func (p *fakePower) CheckUnshared(context.Context, string) error { return p.sharedErr }

func (p *fakePower) UnbanRemote(_ context.Context, node string) error {
	p.steps = append(p.steps, "unban "+node)
	return nil
}

func (p *fakePower) off(_ context.Context, node string) error {
	p.steps = append(p.steps, "off "+node)
	return nil
}

func TestPreparationFences(t *testing.T) {
	supervised := cluster.View{Quorum: true, Supervisors: map[string]bool{machine: true}}
	for name, c := range map[string]struct {
		view      cluster.View
		node      string
		sharedErr error
		isRefused bool
		steps     []string
	}{
		"a supervisor lifts the ban later": {view: supervised, node: "n1", steps: []string{"off n1"}},
		"without one, the command does": {
			view: cluster.View{Quorum: true}, node: "n1", steps: []string{"off n1", "unban n1"}},
		"not without quorum":                      {node: "n1", isRefused: true},
		"not without a node":                      {view: supervised, isRefused: true},
		"not if the device switches another node": {view: supervised, node: "n1", sharedErr: errOutage},
	} {
		run(t, name, func(f *fixture) {
			power := &fakePower{sharedErr: c.sharedErr}
			p := Preparation{View: c.view, Power: power, Off: power.off, Manual: ManualEvacuation{Records: f.records,
				Node:     func(context.Context, ...string) (string, error) { return c.node, nil },
				Fencings: func(context.Context) ([]cluster.Fencing, error) { return nil, nil }}}
			err := p.Fence(f.Context(), host)
			if errors.As(err, new(RefusalError)) != c.isRefused || !c.isRefused && !errors.Is(err, c.sharedErr) {
				f.Errorf("got the error %v, want a refusal: %t", err, c.isRefused)
			}
			if !slices.Equal(power.steps, c.steps) {
				f.Errorf("steps: got %q, want %q", power.steps, c.steps)
			}
		})
	}
}
