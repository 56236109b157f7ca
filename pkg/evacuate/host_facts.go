package evacuate

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/rules"
)

// hostFacts returns the facts about the host that the rules need. It fetches only those that affect an instance: the
// aggregates periodically, and each image and root disk once.
func (e *Engine) hostFacts(ctx context.Context, snapshot history.Snapshot) (rules.HostFacts, error) {
	service, _ := history.ServiceOf(snapshot.Services, e.Host)
	canStop, err := e.Nova.CanEvacuateStopped(ctx)
	if err != nil {
		return rules.HostFacts{}, err
	}
	if e.images == nil {
		e.images, e.rootOnVolume = map[string]nova.Image{}, map[string]bool{}
	}
	facts := rules.HostFacts{Zone: service.Zone, Images: e.images, RootOnVolume: e.rootOnVolume, CanEvacuateStopped: canStop}
	for range 2 { // an image may decide whether a rule about aggregates counts
		facts.Aggregates, facts.HasAggregates = e.hostAggregates(ctx, service, snapshot.Servers, facts)
		e.fetchImages(ctx, snapshot.Servers, facts)
	}
	e.fetchRootDisks(ctx, snapshot.Servers, facts)
	return facts, nil
}

// fetchImages fetches each image on which a rule's decision depends, once.
func (e *Engine) fetchImages(ctx context.Context, servers []nova.Server, facts rules.HostFacts) {
	var unreachable error
	for _, s := range servers {
		if e.Policy.Rules.Of(s, facts).Missing == rules.Image {
			e.runQuery(query{imageKey(s.Image), queryImage}, &unreachable, func() error {
				image, err := e.Nova.Image(ctx, s.Image)
				if err == nil {
					e.images[s.Image] = image
				}
				return err
			})
		}
	}
}

// imageKey returns the key of an image in Situation.QueryErrors.
func imageKey(id string) string { return "image " + id }

// hostAggregates returns the aggregates of the host if a decision depends on them. known is false if none does, or if
// the query failed.
func (e *Engine) hostAggregates(ctx context.Context, service nova.Service, servers []nova.Server,
	facts rules.HostFacts) (all []nova.Aggregate, known bool) {
	facts.Aggregates, facts.HasAggregates = nil, false
	undecided := func(s nova.Server) bool {
		_, missing := facts.SharesDiskOf(s)
		return missing == rules.Aggregates || e.Policy.Rules.Of(s, facts).Missing == rules.Aggregates
	}
	if !slices.ContainsFunc(servers, undecided) {
		return nil, false
	}
	if e.Now().Sub(e.aggregatesFetchedAt) > queryRetryInterval {
		e.aggregates, e.aggregatesFetchedAt = nil, time.Time{}
		var unreachable error
		e.runQuery(query{"", queryAggregates}, &unreachable, func() error {
			all, err := e.Nova.Aggregates(ctx)
			if err == nil {
				e.aggregates, e.aggregatesFetchedAt = rules.FactsOf(service, all).Aggregates, e.Now()
			}
			return err
		})
	}
	return e.aggregates, !e.aggregatesFetchedAt.IsZero()
}

// rootDiskConcurrency limits the concurrent root disk queries.
const rootDiskConcurrency = 8

// fetchRootDisks queries whether root disks are volumes, for the instances whose decision depends on it.
func (e *Engine) fetchRootDisks(ctx context.Context, servers []nova.Server, facts rules.HostFacts) {
	needed := slices.DeleteFunc(slices.Clone(servers), func(s nova.Server) bool {
		return e.Policy.Rules.Missing(s, facts) != rules.RootDisk || !e.due(query{rootDiskKey(s.ID), queryRootDisk})
	})
	onVolume, errs := make([]bool, len(needed)), make([]error, len(needed))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(rootDiskConcurrency)
	for n, s := range needed {
		group.Go(func() error {
			if onVolume[n], errs[n] = e.Nova.RootOnVolume(ctx, s); nova.IsUnreachable(errs[n]) {
				return errs[n] // the others would wait as long
			}
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	for n, s := range needed {
		if e.recordResult(query{rootDiskKey(s.ID), queryRootDisk}, errs[n]); errs[n] == nil {
			e.rootOnVolume[s.ID] = onVolume[n]
		}
	}
}

// rootDiskKey returns the key of an instance's root disk in Situation.QueryErrors.
func rootDiskKey(id string) string { return "root disk of " + id }

// ruleInputKey returns the key in Situation.QueryErrors of the query for a fact about an instance.
func ruleInputKey(missing rules.Fact, server nova.Server) string {
	switch missing {
	case rules.Image:
		return imageKey(server.Image)
	case rules.RootDisk:
		return rootDiskKey(server.ID)
	}
	return "" // the aggregates of the host
}
