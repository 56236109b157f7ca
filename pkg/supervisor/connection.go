package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
)

// reconnect bans the remote nodes that are off, and unbans them as soon as their pacemaker_remote accepts connections.
// It also records which hosts are powered on. It is idempotent and runs on every supervisor, so it survives the death
// of one.
func (w *watch) reconnect(ctx context.Context, records []record.Stored) error {
	banned, nodes := w.configuration.banned, map[string]string{}
	for _, node := range banned {
		nodes[node] = ""
	}
	for _, r := range records {
		nodes[r.NodeName()] = ""
		delete(w.configuration.unrecorded, r.NodeName())
	}
	off := lists.Without(records, func(r record.Stored) bool {
		return r.Err != nil || r.Power != record.PowerOff
	})
	results, err := w.s.facts.Probe(ctx, nodes)
	if err != nil {
		return err
	}
	var errs []error
	connectable := lists.Without(banned, func(node string) bool {
		return results[node] != cluster.Connectable || w.mayBeFencedManually(node)
	})
	if len(connectable) > 0 {
		errs = append(errs, w.unban(ctx, connectable))
	}
	for _, r := range off {
		outcome := results[r.NodeName()]
		if w.s.facts.HasRejoined(ctx, r.NodeName()) {
			outcome = cluster.Reachable
		}
		w.s.facts.ObserveFenced(r.Record, outcome)
		errs = append(errs, w.connection(ctx, r, outcome, slices.Contains(banned, r.NodeName())))
	}
	return errors.Join(errs...)
}

// unban lets the cluster connect to nodes. It skips any node that may be fenced again, which would break the
// connection.
func (w *watch) unban(ctx context.Context, nodes []string) error {
	if err := w.s.facts.EnsureQuorum(ctx); err != nil { // this may take a while, so the records are read after it
		return err
	}
	records, err := w.s.Records.Query(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, node := range nodes {
		if !w.mayBeRefenced(records, node) {
			w.s.Log.WithField("host", node).Info("pacemaker_remote on the host is reachable: the cluster may connect to it")
			w.configuration.reads = -1
			errs = append(errs, w.s.Cluster.UnbanRemote(ctx, node))
		}
	}
	return errors.Join(errs...)
}

// manualFencingTimeout is how long a banned node without a record may be waiting for its fencing: disconnectTime, the
// two minutes that stonith_admin gives a device, and a margin.
const manualFencingTimeout = 3 * time.Minute

// mayBeFencedManually reports whether 'nova-evac host --fence' may be in progress for a node. That command bans the
// node while it is still reachable, and the record appears only after the power is cut; see Fence.
func (w *watch) mayBeFencedManually(node string) bool {
	since, unrecorded := w.configuration.unrecorded[node]
	return unrecorded && w.s.Now().Sub(since) < manualFencingTimeout
}

// mayBeRefenced reports whether a node will or may be fenced again; see record.Record.Refencing.
func (w *watch) mayBeRefenced(records []record.Stored, node string) bool {
	return w.s.Refence && slices.ContainsFunc(records, func(r record.Stored) bool {
		booting := r.Refenced == 0 && w.s.Now().Sub(w.s.facts.FencedBy(r.Record)) < timing.MinBoot
		return r.Err == nil && r.NodeName() == node && r.Unfinished() && (booting || r.Refenced == r.Gen)
	})
}

// connection handles a host that is off according to its record. If the machine is reachable, it corrects the record.
// Otherwise it bans the node, unless that is banned already.
func (w *watch) connection(ctx context.Context, r record.Stored, outcome cluster.ProbeResult, banned bool) error {
	switch {
	case outcome.On() && w.s.facts.TooEarlyToBoot(r.Record):
	case outcome.On() && r.Owner == "":
		w.s.Log.WithField("host", r.Host).Info("the machine responds: the host is on again")
		next, _ := r.WithPowerSeen(record.PowerOn, w.s.Now())
		return w.s.facts.Change(ctx, r, next)
	case !outcome.On() && !banned:
		if err := w.s.facts.EnsureQuorum(ctx); err != nil {
			return err
		}
		w.configuration.reads = -1
		return w.s.Cluster.BanRemote(ctx, r.NodeName())
	}
	return nil
}
