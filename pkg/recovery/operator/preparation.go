package operator

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file has the steps of 'nova-evac host' before ManualEvacuation.Record.

// FencingDelayLimit is how long `host --fence` waits for OpenStack in all before it fences. A host's guests may be
// corrupting their disks meanwhile.
const FencingDelayLimit = 10 * time.Second

// RefusalError is returned by a Preparation whose rules forbid a step. The step has then changed nothing.
type RefusalError struct{ error }

func refuse(format string, args ...any) error { return RefusalError{fmt.Errorf(format, args...)} }

// Power is the part of cluster.Power that surrounds an operator's fencing.
type Power interface {
	CheckUnshared(ctx context.Context, node string) error
	UnbanRemote(ctx context.Context, node string) error
}

// Preparation checks the hosts that an operator wants evacuated, and has them fenced.
type Preparation struct {
	Commands    Commands
	Manual      ManualEvacuation
	Policy      settings.Policy
	MayEvacuate Probe
	// View is the cluster's state at the start of the command.
	View cluster.View
	// Only Fence uses Power and Off. Off bans a node's connection, and returns when the cluster has fenced the node.
	Power Power
	Off   func(ctx context.Context, node string) error
	// Warn receives a doubt that does not stop the command.
	Warn func(text string)
}

// IsSupervised reports whether a supervisor is running on any node. Unlike View.HasSupervisor, it also counts a
// command that evacuates a single host.
func IsSupervised(view cluster.View) bool {
	return slices.Contains(slices.Collect(maps.Values(view.Supervisors)), true)
}

// Check returns the disks at stake, which the operator has to see. It refuses if the command would have to evacuate,
// and may not. It asks Nova about both at once, so that neither uses up the other's time.
func (p Preparation) Check(ctx context.Context, hosts []string, willFence bool) ([]DiskStake, error) {
	asking := ctx
	if willFence {
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, FencingDelayLimit)
		defer cancel()
	}
	var stakes []DiskStake
	var listing sync.WaitGroup
	listing.Go(func() { stakes = p.diskStakes(asking, hosts) })
	var refusal error
	if !IsSupervised(p.View) {
		refusal = p.requirePermission(asking, hosts)
	}
	listing.Wait()
	return stakes, cmp.Or(refusal, context.Cause(ctx))
}

// diskStakes omits the hosts whose evacuation is under way or held, and what Nova does not tell: a host may have to be
// fenced while Nova is down.
func (p Preparation) diskStakes(ctx context.Context, names []string) []DiskStake {
	ctx, cancel := context.WithTimeout(ctx, DiskQueryTimeout)
	defer cancel()
	hosts, _ := p.Commands.Find(ctx, names...) // the command's next step reports that
	now := record.Stamp{At: p.Manual.Now(), By: p.Manual.Machine}
	var records []record.Record
	for _, h := range hosts {
		switch {
		case !h.Recorded:
			records = append(records, record.NewlyFenced(h.Service.Host, "", now))
		case !h.Record.Unfinished():
			records = append(records, h.Record.NextGeneration(h.Record.Node, now))
		}
	}
	stakes := p.Commands.DiskStakes(ctx, records, p.Policy, nil)
	return slices.DeleteFunc(stakes, func(s DiskStake) bool { return s.Err != nil })
}

// requirePermission refuses if Nova's policy does not let this command's user evacuate the hosts. If Nova does not say,
// it only warns: a host may have to be fenced while Nova is down.
func (p Preparation) requirePermission(ctx context.Context, hosts []string) error {
	for _, host := range hosts {
		err := p.Manual.CheckPermission(ctx, host, p.MayEvacuate)
		if nova.IsEvacuationForbidden(err) {
			return refuse("host: Nova's policy %s refuses this command's user, so nothing was fenced or changed. "+
				"To use the credentials of the nova-evacuate resource, unset the OS_* variables and omit the login "+
				"options. Otherwise %s", nova.EvacuationPolicy, nova.GrantAdvice)
		}
		if err != nil {
			p.Warn(fmt.Sprintf("it is unknown whether this user may evacuate: %v", err))
			break // the other hosts would wait for the same timeout
		}
	}
	return nil
}

// Fence has the cluster fence the node of a host, and returns nil if that proves the host to be off. It needs a
// cluster.
func (p Preparation) Fence(ctx context.Context, host string) error {
	if !p.View.Quorum {
		return refuse("host: %s was not fenced: this partition has no quorum, and could not evacuate it. Run this "+
			"command on a controller that has quorum", host)
	}
	all, err := p.Manual.Records.Query(ctx)
	if err != nil {
		return err
	}
	names := []string{host}
	if matches := hostname.Recorded(all, host); len(matches) == 1 {
		names = []string{matches[0].NodeName(), host}
	}
	node, err := p.Manual.Node(ctx, names...)
	if err != nil {
		return err
	}
	if node == "" {
		return refuse("host: the cluster has no node %s; fence the host by its node name: "+
			"stonith_admin --fence NODE\nFor a spared host, that command and 'crm node fence' can succeed without "+
			"cutting the power. Verify that 'nova-evac status' shows the host as off", host)
	}
	if err := p.Power.CheckUnshared(ctx, node); err != nil { // before its connection is banned
		return fmt.Errorf("host: %w", err)
	}
	if !IsSupervised(p.View) { // a supervisor would do this when the node returns
		defer func() { _ = p.Power.UnbanRemote(context.WithoutCancel(ctx), node) }()
	}
	if err := p.Off(ctx, node); err != nil {
		return err
	}
	return p.Manual.CheckFenced(ctx, host, node)
}
