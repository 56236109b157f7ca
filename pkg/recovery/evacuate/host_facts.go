package evacuate

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file gathers the facts that Decide needs besides Nova's lists.

// hostFacts is what a reader keeps of them.
type hostFacts struct {
	cloud               rules.CloudFacts
	aggregatesFetchedAt time.Time // zero until the aggregates are fetched
	hypervisor          nova.Hypervisor
	unhealthy           []string // see Situation
	hasRefusal          bool     // a destination has refused a disk
}

// addClusterFacts adds to a snapshot what the cluster and its records show.
func (r *reader) addClusterFacts(snapshot *history.Snapshot) {
	hosts := r.cluster.OnPoll(snapshot.Services)
	snapshot.PoweredOn, snapshot.MaybeRunning, snapshot.KeptOff = hosts.PoweredOn, hosts.MaybeRunning, hosts.KeptOff
	r.unhealthy, snapshot.FencedControllers = hosts.Unhealthy, hosts.Controllers
	snapshot.GuestReports, snapshot.QueuePurgeable = hosts.GuestReports, hosts.QueuePurgeable
	snapshot.PoweredOnSince, snapshot.Gap = r.notePoweredOn(hosts.PoweredOn), r.cluster.Gap(snapshot.Services)
}

// fetchHostFacts fetches the facts about the host and its instances, but only those that affect an instance: the
// aggregates periodically, and the hypervisor, each image and each root disk once.
func (r *reader) fetchHostFacts(ctx context.Context, services []nova.Service, servers []nova.Server) (err error) {
	if r.cloud.CanEvacuateStopped, err = r.nova.CanEvacuateStopped(ctx); err != nil {
		return err
	}
	if r.cloud.Images == nil {
		r.cloud.Images, r.cloud.RootOnVolume = map[string]nova.Image{}, map[string]bool{}
		// The client has it cached since it listed the instances. Without an answer, the evacuation is attempted.
		r.hypervisor, _ = r.nova.Hypervisor(ctx, r.host)
	}
	service, _ := history.ServiceOf(services, r.host)
	for range 2 { // an image may decide whether a rule about aggregates counts
		r.fetchAggregates(ctx, servers, r.cloud.WithoutAggregates().Of(service))
		if !r.fetchImages(ctx, servers, r.cloud.Of(service)) {
			break
		}
	}
	r.fetchRootDisks(ctx, servers, r.cloud.Of(service))
	return nil
}

// addHostFacts adds the facts about the host and its instances to the situation of a snapshot.
func (r *reader) addHostFacts(snapshot history.Snapshot, s *Situation) {
	s.Facts, s.Unhealthy, s.Gap = r.cloud.Of(s.History.Service), r.unhealthy, snapshot.Gap
	if !r.hypervisor.SupportsEvacuation() {
		s.UnsupportedHypervisor = r.hypervisor.Type
	}
	s.NeverOff = snapshot.MaybeRunning[r.host]
}

// fetchImages fetches each image on which a rule's decision depends, once. It reports whether any was missing.
func (r *reader) fetchImages(ctx context.Context, servers []nova.Server, facts rules.HostFacts) (missing bool) {
	var unreachable error
	for _, s := range servers {
		if r.policy.Rules.Of(s, facts).Missing == rules.Image {
			missing = true
			r.runQuery(query{imageKey(s.Image), queryImage}, &unreachable, func() error {
				image, err := r.nova.Image(ctx, s.Image)
				if err == nil {
					r.cloud.Images[s.Image] = image
				}
				return err
			})
		}
	}
	return missing
}

// imageKey returns the key of an image in Situation.QueryErrors.
func imageKey(id string) string { return "image " + id }

// fetchAggregates refreshes the aggregates if a decision depends on them. facts must lack them. They are unknown while
// the query fails.
func (r *reader) fetchAggregates(ctx context.Context, servers []nova.Server, facts rules.HostFacts) {
	undecided := func(s nova.Server) bool {
		_, missing := facts.SharesDiskOf(s)
		return missing == rules.Aggregates || r.policy.Rules.Of(s, facts).Missing == rules.Aggregates
	}
	if r.now().Sub(r.aggregatesFetchedAt) <= queryRetryInterval || !slices.ContainsFunc(servers, undecided) {
		return
	}
	r.cloud = r.cloud.WithoutAggregates()
	var unreachable error
	r.runQuery(query{"", queryAggregates}, &unreachable, func() error {
		all, err := r.nova.Aggregates(ctx)
		if err == nil {
			r.cloud, r.aggregatesFetchedAt = r.cloud.WithAggregates(all), r.now()
		}
		return err
	})
}

// rootDiskConcurrency limits the concurrent root disk queries.
const rootDiskConcurrency = 8

// fetchRootDisks queries whether root disks are volumes, for the instances whose decision depends on it.
func (r *reader) fetchRootDisks(ctx context.Context, servers []nova.Server, facts rules.HostFacts) {
	var needed []nova.Server
	for _, s := range servers {
		_, ifChecked := facts.HasDiskOf(s)
		mayKeepDisk := r.hasRefusal || r.looker != nil || mayConfirm(s, r.policy)
		isMissing := r.policy.Rules.Missing(s, facts) == rules.RootDisk || mayKeepDisk && ifChecked == rules.RootDisk
		if isMissing && r.due(query{rootDiskKey(s.ID), queryRootDisk}) {
			needed = append(needed, s)
		}
	}
	onVolume, errs := make([]bool, len(needed)), make([]error, len(needed))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(rootDiskConcurrency)
	for n, s := range needed {
		group.Go(func() error {
			if onVolume[n], errs[n] = r.nova.RootOnVolume(ctx, s); nova.IsUnreachable(errs[n]) {
				return errs[n] // the others would wait as long
			}
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	for n, s := range needed {
		if r.recordResult(query{rootDiskKey(s.ID), queryRootDisk}, errs[n]); errs[n] == nil {
			r.cloud.RootOnVolume[s.ID] = onVolume[n]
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
