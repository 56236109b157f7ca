package sparing

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/bmc"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Pacemaker is the Cluster of which this machine is a full member. It asks pacemaker-controld nothing, because that
// daemon stands still while it connects to a silent host.
type Pacemaker struct {
	names *cluster.Resolver
	cloud ListServices
	// config is that of the last Facts.
	config atomic.Pointer[cib.Config]
}

// ListServices lists Nova's compute services, with the login that a configuration gives the supervisors. After an
// error, the result is empty. It is not called concurrently.
type ListServices func(ctx context.Context, c cib.Config) hostname.Directory

// NewPacemaker returns the Cluster of this machine.
func NewPacemaker(cloud ListServices) *Pacemaker {
	return &Pacemaker{names: cluster.NewResolver(time.Now), cloud: cloud}
}

// Services implements Cluster.
func (p *Pacemaker) Services(ctx context.Context) Listing {
	config := *p.config.Load()
	return ListingOf(p.cloud(ctx, config), cluster.CoverageOf(config), time.Now())
}

// ListingOf finds the services of the cluster's compute hosts. It passes over those that a renaming has left, whose
// silence says nothing about a host.
func ListingOf(directory hostname.Directory, coverage cluster.Coverage, now time.Time) Listing {
	l := Listing{Services: map[string]nova.Service{}, Clock: directory.Clock}
	for node, cover := range coverage.Nodes {
		if service, found := directory.RanAt(cover.Plug, now).Current(); found && !service.Partial {
			l.Services[node] = service
		}
	}
	return l
}

// PowerElsewhere implements Cluster.
func (*Pacemaker) PowerElsewhere(ctx context.Context, node string) cluster.PowerStatus {
	return cluster.NewPowerRelay().Ask(ctx, node)
}

// Power implements Cluster.
func (p *Pacemaker) Power(ctx context.Context, node string) cluster.PowerStatus {
	return cluster.AskPower(ctx, *p.config.Load(), node)
}

// HasCrashed implements Cluster.
func (p *Pacemaker) HasCrashed(ctx context.Context, node string) bool {
	return bmc.HasCrashed(ctx, *p.config.Load(), node)
}

// Probe implements Cluster.
func (p *Pacemaker) Probe(ctx context.Context, node string) cluster.ProbeResult {
	connection, _ := p.config.Load().Primitive(node)
	return cluster.ProbeDaemon(ctx, p.names, cluster.RemoteAddress(node, connection.Parameters), func() {})
}

// HasQuorum implements Cluster.
func (*Pacemaker) HasQuorum(ctx context.Context) (bool, error) {
	membership, err := cluster.Pacemaker{}.Membership(ctx)
	return membership.Quorum, err
}

// Facts implements Cluster.
func (p *Pacemaker) Facts(ctx context.Context, node string) (Facts, error) {
	config, err := cluster.ReadConfig(ctx)
	if err != nil {
		return Facts{}, err
	}
	p.config.Store(&config)
	s := state{config: config, now: time.Now()}
	var tools cluster.Pacemaker
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { s.membership, err = tools.Membership(ctx); return err })
	group.Go(func() (err error) { s.requested, err = tools.IsFencingRequested(ctx, node); return err })
	group.Go(func() (err error) {
		if s.verdicts, err = ReadVerdicts(ctx); s.verdicts[node].Outcome == SparedAlive {
			s.fencings, err = tools.Fencings(ctx)
		}
		return err
	})
	if config.IsMember(node) {
		group.Go(func() (err error) { s.view, err = tools.View(ctx); return err })
	} else {
		group.Go(func() (err error) { s.records, s.windows, err = store.Pacemaker{}.All(ctx); return err })
		group.Go(func() (err error) {
			s.reached, err = cluster.Recovery{}.Published(ctx, cluster.ReachedNodes)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return Facts{}, err
	}
	return s.factsOf(node), nil
}

// state holds the answers of the cluster.
type state struct {
	config     cib.Config
	membership cluster.Membership
	requested  bool
	verdicts   map[string]Verdict
	now        time.Time
	// view is read only for a full member, and the rest only for a remote node.
	view    cluster.View
	records []record.Stored
	windows []record.Disarmed
	reached map[string][]string
	// fencings are read only for a host that was spared for its heartbeats.
	fencings []cluster.Fencing
}

func (s state) factsOf(node string) Facts {
	own := cluster.StatusOf(s.config, node)
	f := Facts{
		Member: s.config.IsMember(node), Requested: s.requested || own.Terminate,
		NoQuorum: !s.membership.Quorum, StopFailed: own.StopFailed, PowerTime: cluster.PowerTime(s.config, node),
	}
	if f.Member {
		// With these policies the operator wants members fenced without quorum.
		policy := s.config.Property("no-quorum-policy")
		f.NoQuorum = f.NoQuorum && !slices.Contains([]string{"ignore", "suicide", "fence"}, policy)
		f.NoLevels, f.InCorosync = len(s.config.LevelsOf(node)) == 0, slices.Contains(s.membership.IDs, own.ID)
		f.UncleanOnline = f.InCorosync && s.view.Nodes[node].Online && s.view.Nodes[node].Unclean
		if v := s.verdicts[node]; v.Outcome == SparedNoDevice && s.now.Sub(v.At) < nextLevelTime {
			f.Earlier = v
		}
		return f
	}
	covers := cluster.CoverageOf(s.config).Nodes
	connection := covers[node].Connection
	f.MustStayOff = s.mustStayOff(node, covers[node])
	_, f.Disarmed = hostname.Disarmed(s.windows, record.Record{Host: covers[node].Plug, Node: node}, "")
	f.NeverReached = !connection.WasEstablished() && !cluster.IsListed(s.reached, node)
	f.RunsSingleton = len(own.Singletons) > 0 || f.NeverReached && !connection.Fenced && s.config.AllowsSingleton(node)
	f.Connected = connection.State == cluster.Connected
	f.Earlier, f.InGap, f.OthersEarlier = s.verdicts[node].Lasting(connection), s.isInGap(), map[string]Verdict{}
	for _, other := range slices.Sorted(maps.Keys(covers)) {
		if other == node || !s.isExpectedToAnswer(other, covers[other]) {
			continue
		}
		f.Others = append(f.Others, other)
		if v := s.verdicts[other].Lasting(covers[other].Connection); v.Outcome != Undecided {
			f.OthersEarlier[other] = v
		}
	}
	return f
}

// nextLevelTime is how long after the verdict of a member's first level Pacemaker tries its other levels at most.
const nextLevelTime = time.Minute

// isInGap reports whether a full member awaits its fencing, or has had one lately.
func (s state) isInGap() bool {
	isLost := func(member string) bool {
		status := cluster.StatusOf(s.config, member)
		return status.Expected && !slices.Contains(s.membership.IDs, status.ID)
	}
	wasLost := func(f cluster.Fencing) bool {
		return s.now.Sub(f.Completed) < history.MaxGap && s.config.IsMember(f.Target)
	}
	return slices.ContainsFunc(s.config.Members(), isLost) || slices.ContainsFunc(s.fencings, wasLost)
}

func (s state) mustStayOff(node string, cover cluster.Cover) bool {
	return cover.Connection.Banned || s.hasOpenRecord(node)
}

// hasOpenRecord reports whether a node has a record and is not returning. A returning host may keep its record for months
// of service, for the sake of an instance that is in error.
func (s state) hasOpenRecord(node string) bool {
	return slices.ContainsFunc(s.records, func(r record.Stored) bool {
		return r.NodeName() == node && (r.Err != nil || r.Phase != record.Returning)
	})
}

// isExpectedToAnswer reports whether a node is a remote compute host whose silence would need an explanation.
func (s state) isExpectedToAnswer(node string, cover cluster.Cover) bool {
	c := cover.Connection
	inMaintenance := slices.ContainsFunc(s.config.Nodes, func(n cib.Node) bool {
		return n.Name == node && cib.IsTrue(n.Attributes["maintenance"])
	})
	isOut := c.IsParked() || c.Stopped || c.Unmanaged || inMaintenance || s.mustStayOff(node, cover)
	return cover.Hooked && cover.Address != "" && !isOut
}
