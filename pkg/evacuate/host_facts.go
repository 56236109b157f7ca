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

// hostFacts returns the facts about the host by which instances are chosen. It asks only for those that decide about an
// instance: for the aggregates once in a while, and for each image and root disk once.
func (e *Engine) hostFacts(ctx context.Context, look history.Snapshot) (rules.HostFacts, error) {
	service, _ := history.ServiceOf(look.Services, e.Host)
	able, err := e.Nova.CanEvacuateStopped(ctx)
	if err != nil {
		return rules.HostFacts{}, err
	}
	if e.images == nil {
		e.images, e.rootOnVolume = map[string]nova.Image{}, map[string]bool{}
	}
	on := rules.HostFacts{Zone: service.Zone, Images: e.images, RootOnVolume: e.rootOnVolume, CanEvacuateStopped: able}
	for range 2 { // an image may decide whether a rule about aggregates counts
		on.Aggregates, on.HasAggregates = e.hostAggregates(ctx, service, look.Servers, on)
		e.fetchImages(ctx, look.Servers, on)
	}
	e.fetchRootDisks(ctx, look.Servers, on)
	return on, nil
}

// fetchImages asks for the images that decide about instances, for each image once.
func (e *Engine) fetchImages(ctx context.Context, servers []nova.Server, on rules.HostFacts) {
	var away error
	for _, s := range servers {
		if e.Policy.Rules.Of(s, on).Missing == rules.Image {
			e.runQuery(query{imageKey(s.Image), queryImage}, &away, func() error {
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

// hostAggregates returns the aggregates of the host, if they decide about
// an instance. told is false if they do not, or if Nova does not answer.
func (e *Engine) hostAggregates(ctx context.Context, service nova.Service, servers []nova.Server,
	on rules.HostFacts) (all []nova.Aggregate, told bool) {
	on.Aggregates, on.HasAggregates = nil, false
	undecided := func(s nova.Server) bool {
		_, missing := on.SharesDiskOf(s)
		return missing == rules.Aggregates || e.Policy.Rules.Of(s, on).Missing == rules.Aggregates
	}
	if !slices.ContainsFunc(servers, undecided) {
		return nil, false
	}
	if e.Now().Sub(e.aggregatesFetchedAt) > queryRetryInterval {
		e.aggregates, e.aggregatesFetchedAt = nil, time.Time{}
		var away error
		e.runQuery(query{"", queryAggregates}, &away, func() error {
			all, err := e.Nova.Aggregates(ctx)
			if err == nil {
				e.aggregates, e.aggregatesFetchedAt = rules.FactsOf(service, all).Aggregates, e.Now()
			}
			return err
		})
	}
	return e.aggregates, !e.aggregatesFetchedAt.IsZero()
}

// rootDiskConcurrency is how many instances are asked about concurrently.
const rootDiskConcurrency = 8

// fetchRootDisks asks whether root disks are volumes, where that decides about an instance.
func (e *Engine) fetchRootDisks(ctx context.Context, servers []nova.Server, on rules.HostFacts) {
	open := slices.DeleteFunc(slices.Clone(servers), func(s nova.Server) bool {
		return e.Policy.Rules.Missing(s, on) != rules.RootDisk || !e.due(query{rootDiskKey(s.ID), queryRootDisk})
	})
	onVolume, errs := make([]bool, len(open)), make([]error, len(open))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(rootDiskConcurrency)
	for n, s := range open {
		group.Go(func() error {
			if onVolume[n], errs[n] = e.Nova.RootOnVolume(ctx, s); nova.IsUnreachable(errs[n]) {
				return errs[n] // the others would wait as long
			}
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	for n, s := range open {
		if e.recordResult(query{rootDiskKey(s.ID), queryRootDisk}, errs[n]); errs[n] == nil {
			e.rootOnVolume[s.ID] = onVolume[n]
		}
	}
}

// rootDiskKey returns the key of an instance's root disk in Situation.QueryErrors.
func rootDiskKey(id string) string { return "root disk of " + id }
