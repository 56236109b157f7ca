package silence

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/cibconfig"
	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// Pacemaker is the Cluster of which this machine is a full member. It asks pacemaker-controld nothing, because that daemon
// stands still while it connects to a silent host.
type Pacemaker struct {
	names *cluster.Resolver
	// config is that of the last Facts.
	config atomic.Pointer[cibconfig.Config]
}

// NewPacemaker returns the Cluster of this machine.
func NewPacemaker() *Pacemaker { return &Pacemaker{names: cluster.NewResolver(time.Now)} }

// Power implements Cluster.
func (p *Pacemaker) Power(ctx context.Context, node string) cluster.PowerStatus {
	return cluster.AskPower(ctx, *p.config.Load(), node)
}

// Probe implements Cluster.
func (p *Pacemaker) Probe(ctx context.Context, node string) cluster.ProbeResult {
	connection, _ := p.config.Load().Primitive(node)
	return cluster.ProbeDaemon(ctx, p.names, cluster.RemoteAddress(node, connection.Parameters), func() {})
}

// Facts implements Cluster.
func (p *Pacemaker) Facts(ctx context.Context, node string) (Facts, error) {
	config, err := cluster.ReadConfig(ctx)
	if err != nil {
		return Facts{}, err
	}
	p.config.Store(&config)
	s := state{config: config}
	var tools cluster.Pacemaker
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { s.membership, err = tools.Membership(ctx); return err })
	group.Go(func() (err error) { s.requested, err = tools.IsFencingRequested(ctx, node); return err })
	if config.IsMember(node) {
		group.Go(func() (err error) { s.view, err = tools.View(ctx); return err })
	} else {
		group.Go(func() (err error) { s.records, err = cib.Pacemaker{}.Query(ctx); return err })
		group.Go(func() (err error) {
			s.reached, err = cluster.Recovery{}.Published(ctx, cluster.ReachedNodes)
			return err
		})
		group.Go(func() (err error) { s.verdicts, err = ReadVerdicts(ctx); return err })
	}
	if err := group.Wait(); err != nil {
		return Facts{}, err
	}
	return s.factsOf(node), nil
}

// state holds the answers of the cluster.
type state struct {
	config     cibconfig.Config
	membership cluster.Membership
	requested  bool
	// view is read only for a full member, and the rest only for a remote node.
	view     cluster.View
	records  []cib.Stored
	reached  map[string][]string
	verdicts map[string]Verdict
}

func (s state) factsOf(node string) Facts {
	own := cluster.StatusOf(s.config, node)
	f := Facts{
		Member: s.config.IsMember(node), Requested: s.requested || own.Terminate,
		NoQuorum: !s.membership.Quorum, StopFailed: own.StopFailed,
	}
	if f.Member {
		// With these policies the operator wants members fenced without quorum.
		policy := s.config.Property("no-quorum-policy")
		f.NoQuorum = f.NoQuorum && !slices.Contains([]string{"ignore", "suicide", "fence"}, policy)
		f.NoLevels, f.InCorosync = len(s.config.LevelsOf(node)) == 0, slices.Contains(s.membership.IDs, own.ID)
		f.UncleanOnline = f.InCorosync && s.view.Nodes[node].Online && s.view.Nodes[node].Unclean
		return f
	}
	covers := cluster.CoverageOf(s.config).Nodes
	connection, last := covers[node].Connection, s.verdicts[node].Outcome
	f.MustStayOff, f.RunsSingleton = connection.Banned || s.hasOpenRecord(node), len(own.Singletons) > 0
	// Pacemaker marks a spared host as fenced until it connects again. If the verdict is lost, that mark has to do.
	f.SparedBefore = connection.Fenced && last != Cut && last != SparedBack
	f.NeverReached = !connection.WasEstablished() && !connection.Fenced && !s.isListedAsReached(node)
	f.Connected = connection.State == cluster.Connected
	for _, other := range slices.Sorted(maps.Keys(covers)) {
		if other != node && s.isExpectedToAnswer(other, covers[other]) {
			f.Others = append(f.Others, other)
		}
	}
	return f
}

// hasOpenRecord reports whether a node has a record and is not returning. A returning host may keep its record for months
// of service, for the sake of an instance that is in error.
func (s state) hasOpenRecord(node string) bool {
	return slices.ContainsFunc(s.records, func(r cib.Stored) bool {
		return r.NodeName() == node && (r.Err != nil || r.Phase != record.Returning)
	})
}

func (s state) isListedAsReached(node string) bool {
	return slices.Contains(slices.Concat(slices.Collect(maps.Values(s.reached))...), node)
}

// isExpectedToAnswer reports whether a node is a remote compute host whose silence would need an explanation.
func (s state) isExpectedToAnswer(node string, cover cluster.Cover) bool {
	c := cover.Connection
	inMaintenance := slices.ContainsFunc(s.config.Nodes, func(n cibconfig.Node) bool {
		return n.Name == node && cibconfig.IsTrue(n.Attributes["maintenance"])
	})
	isOut := c.IsParked() || c.Stopped || c.Unmanaged || c.Banned || inMaintenance || s.hasOpenRecord(node)
	return cover.Hooked && cover.Address != "" && !isOut
}
