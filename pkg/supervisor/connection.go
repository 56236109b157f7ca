package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// reconnect keeps the cluster from connecting to nodes that are off, and lets it connect as soon as their
// pacemaker_remote answers. It notes in the records which hosts are on again. All supervisors do this, so that it is
// done even if one dies. To do it twice changes nothing.
func (w *watch) reconnect(ctx context.Context, records []cib.Stored) error {
	apart, nodes := w.configuration.banned, map[string]string{}
	for _, node := range apart {
		nodes[node] = ""
	}
	for _, r := range records {
		nodes[r.NodeName()] = ""
		delete(w.configuration.unrecorded, r.NodeName())
	}
	off := slices.DeleteFunc(slices.Clone(records), func(r cib.Stored) bool {
		return r.Err != nil || r.Power != record.PowerOff
	})
	answers, err := w.s.probeAll(ctx, nodes)
	if err != nil {
		return err
	}
	var errs []error
	connectable := slices.DeleteFunc(slices.Clone(apart), func(node string) bool {
		return answers[node] != cluster.Connectable || w.mayBeFencedByHand(node)
	})
	if len(connectable) > 0 {
		errs = append(errs, w.unban(ctx, connectable))
	}
	for _, r := range off {
		answer := answers[r.NodeName()]
		silent := w.s.probes.isOff(r.NodeName(), w.s.Now())
		w.s.probes.observeFenced(r.Record, answer.On(), silent, w.s.cannotBeBack(r.Record), w.s.Now())
		errs = append(errs, w.connection(ctx, r, answer, slices.Contains(apart, r.NodeName())))
	}
	return errors.Join(errs...)
}

// unban lets the cluster connect to nodes, but not to a node that may be fenced again: that
// would break the connection.
func (w *watch) unban(ctx context.Context, nodes []string) error {
	if err := w.s.ensureQuorum(ctx); err != nil { // this may take a while, so the records are read after it
		return err
	}
	records, err := w.s.Records.Query(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, node := range nodes {
		if !w.mayBeRefenced(records, node) {
			w.s.Log.WithField("host", node).Info("pacemaker_remote of the host answers: the cluster may connect to it")
			w.configuration.reads = -1
			errs = append(errs, w.s.Power.UnbanRemote(ctx, node))
		}
	}
	return errors.Join(errs...)
}

// manualFencingTimeout is how long a node that is kept apart without a record may be waiting for its fencing: disconnectTime,
// the two minutes that stonith_admin gives a device, and some more.
const manualFencingTimeout = 3 * time.Minute

// mayBeFencedByHand returns whether 'nova-evac host --fence' may be at work on a node. That command keeps the node
// apart while it still answers, and the record comes only after the power is cut: see Fence.
func (w *watch) mayBeFencedByHand(node string) bool {
	since, unrecorded := w.configuration.unrecorded[node]
	return unrecorded && w.s.Now().Sub(since) < manualFencingTimeout
}

// mayBeRefenced returns whether a node will or may be fenced again: see Record.Refencing.
func (w *watch) mayBeRefenced(records []cib.Stored, node string) bool {
	return w.s.Refence && slices.ContainsFunc(records, func(r cib.Stored) bool {
		booting := r.Refenced == 0 && w.s.Now().Sub(w.s.fencedBy(r.Record)) < minBootTime
		return r.Err == nil && r.NodeName() == node && r.Unfinished() && (booting || r.Refenced == r.Gen)
	})
}

// connection looks after a host that is off by its record. If the machine answers, connection corrects the record. If
// not, it keeps the cluster from connecting to the host, unless the host is kept apart already.
func (w *watch) connection(ctx context.Context, r cib.Stored, answer cluster.ProbeResult, apart bool) error {
	switch {
	case answer.On() && w.s.cannotBeBack(r.Record):
	case answer.On() && r.Owner == "":
		w.s.Log.WithField("host", r.Host).Info("the machine answers: the host is on again")
		next, _ := r.WithPowerSeen(record.PowerOn, w.s.Now())
		return w.s.change(ctx, r, next)
	case !answer.On() && !apart:
		if err := w.s.ensureQuorum(ctx); err != nil {
			return err
		}
		w.configuration.reads = -1
		return w.s.Power.BanRemote(ctx, r.NodeName())
	}
	return nil
}
