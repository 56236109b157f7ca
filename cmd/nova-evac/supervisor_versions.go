package main

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/check"
	"github.com/nova-evac/nova-evac/pkg/cluster"
)

// anySupervisorRuns reports whether a supervisor is running that would lift the hook's ban of a node. It returns true
// if that is unknown. An upgrade replaces the hook immediately, but older supervisors keep running until the clone is
// restarted. Those of the earliest build (record format 1 in docs/dev/design.md) do not know bans, and set neither
// attribute.
func anySupervisorRuns(ctx context.Context) bool {
	for _, attribute := range []cluster.Attribute{cluster.VersionAttribute, cluster.ClockAttribute} {
		if values, err := attribute.Values(ctx); err != nil || len(values) > 0 {
			return true
		}
	}
	return false
}

// olderSupervisors returns a line for each supervisor that ignores some of the cluster's parameters because it is too
// old.
func olderSupervisors(ctx context.Context) []string {
	versions, err := cluster.Pacemaker{}.Versions(ctx)
	if err != nil {
		return nil
	}
	view, resources, err := cluster.Pacemaker{}.Snapshot(ctx)
	if err != nil || !slices.ContainsFunc(slices.Collect(maps.Keys(view.Supervisors)),
		func(node string) bool { return view.Supervisors[node] && versions[node] == "" }) {
		return nil
	}
	config, err := cluster.ReadConfig(ctx)
	if err != nil {
		return nil
	}
	return check.Cluster{Config: config, View: view, Resources: resources,
		Versions: versions}.OutdatedSupervisors(version)
}

// requireThisVersion refuses to begin sparing silent hosts unless a supervisor of this version runs on each controller.
// Pacemaker may run a fence device on any of them, and a missing agent would fail every level of a member.
func requireThisVersion(ctx context.Context, controllers []string) error {
	versions, err := cluster.VersionAttribute.Values(ctx)
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(controllers, func(node string) bool { return versions[node] == version })
	if len(others) == 0 {
		return nil
	}
	return refused("nothing was changed: --%s needs version %s on all controllers, but no such supervisor runs on %s. "+
		"Install it there, then run: crm_resource --restart -r nova-evacuate-clone",
		spareFlag, version, strings.Join(others, ", "))
}

// requireCurrentSupervisors returns an error if a running supervisor predates release 0.1.0, as during an upgrade.
// Such a supervisor ignores the requests that admit and forget write into a record.
func (b backend) requireCurrentSupervisors(ctx context.Context) error {
	view, err := b.members.View(ctx)
	if err != nil {
		return err
	}
	local, isLocal := b.members.(cluster.Local)
	var versions map[string]string
	if !isLocal {
		if versions, err = cluster.VersionAttribute.Values(ctx); err != nil {
			return err
		}
	}
	const tooOld = "the supervisor on %s runs an older version, which cannot do this; nothing was changed. "
	for _, node := range slices.Sorted(maps.Keys(view.Supervisors)) {
		switch {
		case !view.Supervisors[node]:
		case isLocal:
			if pid, older := local.PredatesRelease(ctx, node); older {
				return refused(tooOld+"Restart it (process %d) with this version, then run this again", node, pid)
			}
		case versions[node] == "":
			return refused(tooOld+"Install this version there, then run: crm_resource --restart -r nova-evacuate-clone",
				node)
		}
	}
	return nil
}
