package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/command/setup"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// This file has setup's options --remove-host and --remove.

const (
	removeHostFlag    = "remove-host"
	deleteServiceFlag = "delete-service"
	removeFlag        = "remove"
	deleteACLsFlag    = "delete-acls"
)

func removalFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: removeHostFlag,
			Usage: "disable the empty compute host `NODE` in Nova, and take it and its fencing out of the cluster"},
		&cli.BoolFlag{Name: deleteServiceFlag, DisableDefaultText: true,
			Usage: "with --" + removeHostFlag + ": also delete its service in Nova, once its nova-compute has stopped"},
		&cli.BoolFlag{Name: removeFlag, DisableDefaultText: true, Usage: "take nova-evac out of the cluster"},
		&cli.BoolFlag{Name: deleteACLsFlag, DisableDefaultText: true,
			Usage: "with --" + removeFlag + ": also delete its ACLs, without which a gate never opens"},
	}
}

// showRemoval shows what a removal does, and returns whether that is anything. before and after are its actions outside
// the cluster's configuration. The error is a refusal.
func (s *clusterSetup) showRemoval(state setup.State, r setup.Removal, before, after []string) (bool, error) {
	actions := func(lines []string) {
		for _, line := range lines {
			s.result.Changes = append(s.result.Changes, setupChange{Change: line})
			if !r.Blocked() {
				fmt.Fprintln(s.out, line)
			}
		}
	}
	r.Steps = r.All()
	if !r.Blocked() {
		if _, err := s.applier.Test(s.ctx, state, r.Steps); err != nil {
			return false, fmt.Errorf("nothing was changed: %w", err)
		}
	}
	actions(before)
	s.result.addPlan(r.Proposal)
	if r.Blocked() {
		return false, s.refuse(r.Proposal, nil)
	}
	fmt.Fprint(s.out, setup.Changes(r.Steps))
	actions(after)
	s.result.Left = r.Left
	if len(s.result.Changes) == 0 {
		fmt.Fprintln(s.out, "nothing to do")
		return false, nil
	}
	for _, text := range r.Left {
		fmt.Fprintln(s.out, "This leaves "+text)
	}
	return true, nil
}

// oldHost reads what Nova has about a node.
func (s *clusterSetup) oldHost(conn connections, state setup.State, node string) (setup.OldHost, error) {
	services, err := conn.nova.Services(s.ctx)
	if err != nil {
		return setup.OldHost{}, err
	}
	h := setup.OldHost{Node: node, Nova: setup.FindService(state.Config, services, conn.cfg.Supervisor.Domain, node)}
	h.IsGoneFromNova = s.Bool(deleteServiceFlag) && h.Nova.State == hostname.Unknown
	if h.Nova.State != hostname.Unique || h.Nova.Service.Partial {
		return h, nil
	}
	h.DeletesService = s.Bool(deleteServiceFlag)
	h.Load, err = setup.ReadLoad(s.ctx, conn.nova, h.Nova.Service.Host)
	return h, err
}

// awaitComputeDown returns the host once Nova has noticed that its nova-compute has stopped, or would have.
func (s *clusterSetup) awaitComputeDown(conn connections, state setup.State, h setup.OldHost) (setup.OldHost, error) {
	fmt.Fprintf(s.out, "waiting for Nova to report the nova-compute of %s as down\n", h.Node)
	const interval = 2 * time.Second
	var err error
	for deadline := time.Now().Add(timing.DownDetection); h.Nova.Service.Up && time.Now().Before(deadline); {
		if !loop.Sleep(s.ctx, interval) {
			return h, errInterrupted
		}
		if h, err = s.oldHost(conn, state, h.Node); err != nil {
			return h, err
		}
	}
	return h, nil
}

// removeHost shows how a host leaves the cluster, asks for confirmation, and carries that out.
func (s *clusterSetup) removeHost(node string) error {
	if node == "" {
		return misuse("setup: --%s: expected the name of a node", removeHostFlag)
	}
	state, err := setup.ReadState(s.ctx)
	if err != nil {
		return err
	}
	conn, err := openConnections(s.Context)
	if err != nil {
		return err
	}
	h, err := s.oldHost(conn, state, node)
	if err != nil {
		return err
	}
	deletes := h.DeletesService
	h.IsStopping = true // every other refusal comes before the wait, and a dry run expects nova-compute to stop
	if deletes && h.Nova.Service.Up && !s.result.DryRun && !setup.PlanHostRemoval(state, h).Blocked() {
		if h, err = s.awaitComputeDown(conn, state, h); err != nil {
			return err
		}
	}
	service, plan := h.Nova.Service, setup.PlanHostRemoval(state, h)
	s.result.ComputeIsUp = service.Up
	var before, after []string
	if plan.Disables {
		before = append(before, "disable "+service.Host+" in Nova")
	}
	if plan.IsKnown && setup.IsLive() {
		after = append(after, "erase the node "+node+" from the cluster's status")
	}
	if len(plan.Windows) > 0 {
		after = append(after, "end the maintenance window of "+node)
	}
	if deletes && !state.Config.ConfiguredNodes().Has(node) {
		s.note("%s is no node of this cluster. Make sure that it does not belong to another one", node)
	}
	if h.IsGoneFromNova && !state.Config.ConfiguredNodes().Has(node) {
		s.note("Neither the cluster nor Nova has a host %s. Unless you have removed it before, check its name", node)
	}
	if deletes {
		after = append(after, "delete the service of "+service.Host+" in Nova, which takes it out of its aggregates")
	} else if service.Host != "" {
		plan.Left = append(plan.Left, "the service of "+service.Host+" in Nova, disabled")
	}
	if hasWork, err := s.showRemoval(state, plan.Removal, before, after); !hasWork {
		return err
	}
	if err := s.approve(); err != nil {
		return err
	}
	if err := s.takeOut(conn, node); err != nil {
		return err
	}
	fmt.Fprintf(s.out, "done: %s is not in the cluster\n", node)
	if !deletes && service.Host != "" {
		s.next("on %s, run 'systemctl disable --now nova-compute pacemaker_remote nova-evac-instance-monitor'. "+
			"Then repeat this command with --%s", node, deleteServiceFlag)
	}
	return nil
}

// takeOut carries the removal of a host out. It plans anew, because the operator may have taken long to confirm.
func (s *clusterSetup) takeOut(conn connections, node string) error {
	state, err := setup.ReadState(s.ctx)
	if err != nil {
		return err
	}
	h, err := s.oldHost(conn, state, node)
	if err != nil {
		return err
	}
	plan := setup.PlanHostRemoval(state, h)
	if plan.Blocked() {
		return s.refuse(plan.Proposal, nil)
	}
	s.result.Changed = true
	if plan.Disables {
		if err := conn.nova.Disable(s.ctx, h.Nova.Service, setup.RemovedReason); err != nil {
			return err
		}
		if h, err = s.oldHost(conn, state, node); err != nil { // the scheduler may just have chosen it
			return err
		}
	}
	err = s.applier.Remove(s.ctx, func(now setup.State) setup.Removal { return setup.PlanHostRemoval(now, h).Removal })
	if err != nil {
		return err
	}
	if err := setup.PurgeNode(s.ctx, h.Node, plan.IsKnown); err != nil {
		return err
	}
	for _, window := range plan.Windows {
		if err := (store.Pacemaker{}).Arm(s.ctx, window); err != nil {
			return err
		}
	}
	if h.DeletesService {
		return conn.nova.DeleteService(s.ctx, h.Nova.Service)
	}
	return nil
}

// remove shows how nova-evac leaves the cluster, asks for confirmation, and carries that out.
func (s *clusterSetup) remove() error {
	state, err := setup.ReadState(s.ctx)
	if err != nil {
		return err
	}
	u := setup.Uninstallation{DeletesACLs: s.Bool(deleteACLsFlag)}
	if setup.IsLive() && setup.IsInstalled(state.Config) { // a CIB in a file may be another cluster's
		if u.Busy, err = s.busyHosts(); err != nil {
			return err
		}
	}
	if hasWork, err := s.showRemoval(state, setup.PlanRemoval(state, u), nil, nil); !hasWork {
		return err
	}
	if err := s.approve(); err != nil {
		return err
	}
	s.result.Changed = true
	err = s.applier.Remove(s.ctx, func(now setup.State) setup.Removal { return setup.PlanRemoval(now, u) })
	if err != nil {
		return err
	}
	fmt.Fprintln(s.out, "done: the cluster no longer evacuates hosts")
	s.next("remove nova-evac's packages from every controller and every compute host")
	return nil
}

// busyHosts returns the hosts for which status shows more than a lack of protection, or a verification.
func (s *clusterSetup) busyHosts() (names []string, err error) {
	r := statusReader{accounts: accountant{c: s.Context}, onCluster: true}
	if r.backend, err = openBackend(""); err != nil {
		return nil, err
	}
	found, err := r.pollWithControllers(s.ctx)
	if err != nil {
		return nil, err
	}
	if r.accounts.surveyErr != nil {
		s.note("No supervisor answers, so it is unknown whether a host is being drained: %v", r.accounts.surveyErr)
	}
	if r.view != nil {
		found.View = *r.view
	}
	found.Disarmed = record.WithoutTrial(found.Disarmed)
	for _, h := range status.Build(found).Hosts {
		if !slices.Contains([]record.Phase{status.Unprotected, status.Verifying}, h.Phase) {
			names = append(names, h.Host)
		}
	}
	return names, nil
}
