package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

// waitFlag is the option of status that waits until hosts are protected, and allowFlag names exceptions to that.
const waitFlag, allowFlag = "wait-protected", "allow-unfenceable"

// disksPatience is how long the command waits for a supervisor that has just started to judge the hosts' disks. Their
// warnings never make it fail, but would be missing from its output.
const disksPatience = 2 * instancemonitor.MarkInterval

// checkWaitFlags rejects what cannot be combined with waitFlag.
func checkWaitFlags(c *cli.Context, format string) error {
	switch {
	case !c.IsSet(waitFlag) && c.IsSet(allowFlag):
		return misuse("status: --%s requires --%s", allowFlag, waitFlag)
	case !c.IsSet(waitFlag):
	case durationOf(c, waitFlag) <= 0:
		return misuse("status: --%s needs a time limit above 0, such as 10m", waitFlag)
	case c.String("records") != "":
		return misuse("status: --%s needs a cluster, and cannot be used with a records file", waitFlag)
	case c.Bool("watch"), c.Bool("instances"), format == "json":
		return misuse("status: --%s cannot be combined with --watch, --instances or --output json: "+
			"its result is the exit code", waitFlag)
	}
	return nil
}

// waitUntilProtected polls until the named hosts, or all, are protected. It outlasts a cluster that is unreachable
// for a while, since it typically follows a start or a reboot.
func waitUntilProtected(c *cli.Context, r *statusReader) error {
	limit := durationOf(c, waitFlag)
	ctx, cancel := context.WithTimeout(c.Context, limit)
	defer cancel()
	obstacle := error(&exitError{exitNotYet, errors.New("the cluster or Nova has not answered")})
	var protected status.Protection
	var disksAwaitedUntil time.Time
	var lacksDisks bool
	for range loop.Every(ctx, watchInterval, loop.Immediately) {
		p, err := r.requireProtection(ctx, c.Args().Slice(), c.StringSlice(allowFlag))
		if err != nil && ctx.Err() != nil { // the time limit itself has caused the error
			break
		}
		protected, obstacle, lacksDisks = p, err, r.supervisor.Unread.Has(status.SourceDisks)
		if err != nil {
			continue
		}
		disksAwaitedUntil = cmp.Or(disksAwaitedUntil, time.Now().Add(disksPatience))
		if !lacksDisks || time.Now().After(disksAwaitedUntil) {
			break
		}
	}
	switch {
	case c.Context.Err() != nil:
		return &exitError{exitNotYet, errInterrupted}
	case obstacle != nil:
		return fmt.Errorf("status: gave up after %v: %w", limit, obstacle)
	}
	fmt.Fprintf(c.App.Writer, "protected: %s\n", hostname.Few(protected.Protected))
	for _, warning := range protected.DiskWarnings {
		fmt.Fprintln(c.App.Writer, "WARNING: "+strings.Join(record.Lines(warning), "\n  "))
	}
	if lacksDisks {
		fmt.Fprintln(c.App.Writer, "WARNING: "+status.Unread{status.SourceDisks}.String())
	}
	return nil
}

// requireProtection returns the named hosts, or all, if they are protected now. Otherwise the error says why not.
// The fence devices of the nodes in unfenceable may fail.
func (r *statusReader) requireProtection(ctx context.Context, names, unfenceable []string) (status.Protection, error) {
	var none status.Protection
	notYet := func(format string, args ...any) error { return &exitError{exitNotYet, fmt.Errorf(format, args...)} }
	view, resources, err := cluster.Pacemaker{}.Snapshot(ctx)
	if err != nil {
		return none, err
	}
	// Without a supervisor, a survey would find the hosts protected all the same.
	if !slices.ContainsFunc(resources, cluster.Resource.IsWorkingSupervisor) {
		return none, notYet("no supervisor runs in the cluster; to see why: crm_mon -1rf")
	}
	found, err := r.poll(ctx)
	if err != nil {
		return none, err
	}
	found.NoQuorum = !view.Quorum
	shown := status.Build(found)
	switch p := shown.AllowingUnfenceable(unfenceable).Protection(names...); {
	case r.supervisor.Degraded != "":
		return none, notYet("the supervisor of %s cannot evacuate: %s", r.supervisor.Node, r.supervisor.Degraded)
	case p.IsComplete():
		return p, nil
	case !r.supervisor.OK && r.accounts.surveyErr != nil:
		return none, r.accounts.surveyErr
	case len(p.Unknown) > 0 && shown.Census != nil && !shown.Census.Starting:
		return none, refused("the cluster has no compute host %s%s", strings.Join(p.Unknown, ", "),
			hostname.Hint(p.Unknown[0], shown.Census.Names))
	case len(p.Unprotected) > 0:
		return none, notYet("not protected: %s; to see why: nova-evac status",
			hostname.Few(p.Unprotected))
	}
	return none, notYet("no host is known to be protected; to see why: nova-evac status")
}
