package main

import (
	"context"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/check"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/fence"
)

// apart lets the hook keep the cluster from connecting to hosts that are off.
type apart struct{ power fence.Connection }

// BanRemote does nothing if no supervisor would let the cluster connect to the node again. After an upgrade the
// hook is of this version at once, but older supervisors run until the clone is restarted. Those of be46dcd do
// not know that a node is kept apart.
func (a apart) BanRemote(ctx context.Context, node string) error {
	if told, err := cluster.Versions(ctx); err == nil && len(told) == 0 {
		return nil
	}
	return a.power.BanRemote(ctx, node)
}

// olderSupervisors returns a line for each supervisor that is too old for some
// parameters of the cluster, and ignores them.
func olderSupervisors(ctx context.Context) []string {
	told, err := cluster.Versions(ctx)
	if err != nil {
		return nil
	}
	view, resources, err := cluster.Pacemaker{}.Snapshot(ctx)
	if err != nil || !slices.ContainsFunc(slices.Collect(maps.Keys(view.Supervisors)),
		func(node string) bool { return view.Supervisors[node] && told[node] == "" }) {
		return nil
	}
	config, err := cluster.ReadConfig(ctx)
	if err != nil {
		return nil
	}
	return check.Cluster{Config: config, View: view, Resources: resources, Versions: told}.Older(version)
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
	const tooOld = "the supervisor of %s is of an older version, which cannot do this; nothing was changed. "
	for _, node := range slices.Sorted(maps.Keys(view.Supervisors)) {
		switch {
		case !view.Supervisors[node]:
		case isLocal:
			if pid, older := local.PredatesRelease(ctx, node); older {
				return refused(tooOld+"Restart it (process %d) with this version, then run this again", node, pid)
			}
		case versions[node] == "":
			return refused(tooOld+"Install this version there, then run: crm_resource --restart -r nova-evacuate-clone", node)
		}
	}
	return nil
}
