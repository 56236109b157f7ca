package supervisor

import (
	"context"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// readCoverage rereads the cluster's configuration if it may have changed, and reports the hosts that would not be
// evacuated under it.
func (w *lossWatch) readCoverage(ctx context.Context) error {
	if !w.s.coverageStale.Swap(false) && !w.coverageReadAt.IsZero() && w.s.Now().Sub(w.coverageReadAt) < idlePollInterval {
		return nil
	}
	coverage, err := w.s.Coverage(ctx)
	if err != nil {
		w.s.coverageStale.Store(true)
		return err
	}
	w.dropNonCompute(ctx, coverage)
	w.coverage, w.coverageReadAt, w.disarmed = coverage, w.s.Now(), nil
	hosts := []status.Host{}
	add := func(host, node string, cause status.Cause, message blocker) {
		if w.isDisarmed(ctx, host, node) {
			return
		}
		h := status.Host{Host: host, Phase: status.Unprotected, Cause: cause, Since: w.coverageReadAt, Updated: w.coverageReadAt}.
			WithStatus(record.Join(message))
		if node != host {
			h.Node = node
		}
		hosts = append(hosts, w.notifyUnprotected(h))
	}
	if coverage.FencingOff && len(coverage.Nodes) > 0 {
		add(record.AllHosts, record.AllHosts, status.FencingOff, fencingIsOff(coverage.Option))
	}
	for _, node := range slices.Sorted(maps.Keys(coverage.Nodes)) {
		if cover := coverage.Nodes[node]; cover.Gap {
			add(cover.Plug, node, status.NoHook, levelHasNoHook(node, cover))
		}
	}
	w.s.unprotected.Store(&hosts)
	return nil
}

// dropNonCompute removes from coverage the remote nodes that neither a hook nor Nova knows, which are not compute
// hosts. While Nova is unavailable, the previous classification is kept.
func (w *lossWatch) dropNonCompute(ctx context.Context, coverage cluster.Coverage) {
	if !slices.ContainsFunc(slices.Collect(maps.Values(coverage.Nodes)), func(c cluster.Cover) bool { return !c.Hooked }) {
		return
	}
	services, err := w.s.Nova.Services(ctx)
	if err != nil {
		w.s.changed()
	}
	cloud := w.s.cloud(services)
	maps.DeleteFunc(coverage.Nodes, func(node string, c cluster.Cover) bool {
		_, before := w.coverage.Nodes[node]
		return !c.Hooked && (err != nil && !before || err == nil && cloud.Named(c.Plug).State == hostname.Unknown)
	})
}

// notifyUnprotected logs and reports an unprotected host, unless it was already reported with the same status. It
// returns the host as first reported, with that timestamp.
func (w *lossWatch) notifyUnprotected(h status.Host) status.Host {
	for _, known := range *w.s.unprotected.Load() {
		if known.Host == h.Host && known.WaitingFor == h.WaitingFor {
			return known
		}
	}
	w.s.Log.WithField("host", h.Host).Warn(h.WaitingFor)
	if w.s.Observer != nil {
		w.s.Observer.Unprotected(h)
	}
	return h
}

// isDisarmed reports whether an operator has disarmed a host. If that cannot be read, the host counts as armed.
func (w *lossWatch) isDisarmed(ctx context.Context, host, node string) bool {
	if w.disarmed == nil && w.s.Disarmings != nil {
		if all, err := w.s.Disarmings.Disarmed(ctx); err == nil {
			w.disarmed = append([]record.Disarmed{}, all...)
		}
	}
	return !maintenance(w.disarmed, record.Record{Host: host, Node: node}, host).IsZero()
}
