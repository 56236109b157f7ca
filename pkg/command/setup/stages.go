package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// This file writes the plans that take several writes. Each write is planned anew, from the cluster as it is then.

// maxStageAttempts bounds how often a write is planned again because the configuration has changed meanwhile.
const maxStageAttempts = 5

// Test has Pacemaker check the configuration that steps would yield. It writes nothing.
func (a *Applier) Test(ctx context.Context, s State, steps []Step) (Patch, error) {
	patch, err := NewPatch(s.CIB, steps)
	if err == nil && !patch.Empty() {
		_, err = a.dryRun(ctx, s.CIB, patch)
	}
	return patch, err
}

// stage writes the steps that plan returns for the cluster's present state.
func (a *Applier) stage(ctx context.Context, plan func(State) ([]Step, error)) (err error) {
	for range maxStageAttempts {
		if err = a.tryStage(ctx, plan); !errors.Is(err, store.ErrConflict) {
			break
		}
	}
	return err
}

func (a *Applier) tryStage(ctx context.Context, plan func(State) ([]Step, error)) error {
	s, err := ReadState(ctx)
	if err != nil {
		return err
	}
	steps, err := plan(s)
	if err != nil {
		return err
	}
	patch, err := a.Test(ctx, s, steps)
	if err != nil || patch.Empty() {
		return err
	}
	return a.Write(ctx, patch)
}

// err returns the problems that block the proposal, or nil.
func (p Proposal) err() (err error) {
	for _, problem := range p.Problems {
		if problem.Blocks {
			err = errors.Join(err, errors.New(problem.Text))
		}
	}
	return err
}

// Remove carries a removal out. It stops as soon as plan refuses, as when a host fails meanwhile.
func (a *Applier) Remove(ctx context.Context, plan func(State) Removal) error {
	var stopping []string
	err := a.stage(ctx, func(s State) ([]Step, error) {
		r := plan(s)
		stopping = r.stopping
		return r.First, r.err()
	})
	if err != nil {
		return err
	}
	if IsLive() && len(stopping) > 0 {
		a.progress("waiting for %s to stop", abridged(stopping))
		_, err = await(ctx, settleTimeout, func(s State) bool { return len(s.running(stopping)) == 0 })
		if err != nil {
			return fmt.Errorf("wait for %s to stop; 'crm_mon -1rf' shows why: %w", abridged(stopping), err)
		}
	}
	return a.stage(ctx, func(s State) ([]Step, error) {
		r := plan(s)
		return r.All(), r.err()
	})
}

// errTimeout means that the cluster has not reached a state in time.
var errTimeout = errors.New("the cluster has not got there in time")

// await returns the cluster's state as soon as isReached is true of it.
func await(ctx context.Context, timeout time.Duration, isReached func(State) bool) (State, error) {
	deadline := time.Now().Add(timeout)
	for range loop.Every(ctx, time.Second, true) {
		s, err := ReadState(ctx)
		if err != nil || isReached(s) {
			return s, err
		}
		if time.Now().After(deadline) {
			return s, errTimeout
		}
	}
	return State{}, errors.New("interrupted")
}

// PurgeNode erases what the cluster remembers of a node that has no connection any more. isKnown is as in
// HostRemoval.
func PurgeNode(ctx context.Context, node string, isKnown bool) error {
	if err := (cluster.Parking{}).SetAway(ctx, node, false); err != nil || !isKnown || !IsLive() {
		return err
	}
	_ = waitUntilIdle(ctx, startTimeout) // a transition that still has the node would write its status again
	if _, _, err := tools.Run(ctx, 0, "crm_node", "--force", "--remove", node); err != nil {
		return fmt.Errorf("remove the node %s: %w", node, err)
	}
	return nil
}

// AddHost carries out the plan for in.NewHost, which has been prepared. Pacemaker fences a new node to which it cannot
// connect. So the host gets its fence device only once it is online.
func (a *Applier) AddHost(ctx context.Context, in Input, prepared Prepared) error {
	in.singletons = prepared.singletons
	node, isCreated := in.NewHost.Node, false
	plan := func(s State) Proposal {
		in.Cluster = s.Config
		return New(in)
	}
	err := a.stage(ctx, func(s State) ([]Step, error) {
		p := plan(s)
		isCreated = len(p.joining) > 0
		return p.joining, p.err()
	})
	if err != nil {
		return err
	}
	if IsLive() {
		a.progress("waiting for the cluster to connect to %s", node)
		if err := a.awaitConnection(ctx, node, isCreated); err != nil {
			return err
		}
	}
	return a.stage(ctx, func(s State) ([]Step, error) {
		p := plan(s)
		if IsLive() && !s.isOnline(node) {
			return nil, fmt.Errorf("the cluster has lost %s again", node)
		}
		return p.Missing(), p.err()
	})
}

// awaitConnection waits until a node is online. If that fails, it takes back a connection that this run has created.
func (a *Applier) awaitConnection(ctx context.Context, node string, isCreated bool) error {
	hasFailed := func(s State) bool {
		return slices.ContainsFunc(s.Resources, func(r cluster.Resource) bool { return r.ID == node && r.Failed })
	}
	s, err := await(ctx, startTimeout, func(s State) bool { return s.isOnline(node) || hasFailed(s) })
	if err == nil && s.isOnline(node) {
		return nil
	}
	if err != nil && !errors.Is(err, errTimeout) {
		return err
	}
	const advice = "It needs the controllers' /etc/pacemaker/authkey, a restart of pacemaker_remote after that, and " +
		"an open port for every controller"
	if !isCreated {
		return fmt.Errorf("the cluster cannot connect to %s. %s. Then run: crm_resource --cleanup --resource %[1]s",
			node, advice)
	}
	err = a.stage(ctx, func(s State) ([]Step, error) {
		return deleteResources(s, "", cib.Primitive{ID: node}), nil
	})
	if err == nil {
		err = PurgeNode(ctx, node, true)
	}
	if err != nil {
		return fmt.Errorf("the cluster cannot connect to %s. %s. Its remote node remains: %w", node, advice, err)
	}
	return fmt.Errorf("the cluster cannot connect to %s, so its remote node is deleted again. %s", node, advice)
}

// CheckDevice returns an error if the cluster has tried a fence device, and it works on no controller.
func CheckDevice(ctx context.Context, id string) error {
	c, err := cluster.ReadConfig(ctx)
	if err != nil {
		return err
	}
	device, _ := c.Primitive(id)
	if failure := cluster.FailureOf(c, device); failure.On != "" {
		return fmt.Errorf("the fence device %s fails on %s. Every controller needs its agent, its password script, "+
			"and a route to the BMC", id, failure.On)
	}
	return nil
}
