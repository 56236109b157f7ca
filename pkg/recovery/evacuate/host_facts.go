package evacuate

import (
	"context"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// This file gathers the facts that Decide needs besides Nova's lists. The owner, an Observation and Predict all get
// them here: a shared decision still gives different answers if each caller assembles its input.

// FencedHosts is what the cluster knows about fenced and unhealthy hosts, and Nova does not.
type FencedHosts struct {
	// These are as in history.Snapshot, and Unhealthy is as in Situation.
	PoweredOn, MaybeRunning, KeptOff, QueuePurgeable map[string]bool
	GuestReports                                     history.GuestReports
	Unhealthy                                        []string
	// Controllers is history.Snapshot.FencedControllers, without their conductors.
	Controllers []history.ControllerFencing
}

// addClusterFacts adds to a snapshot what the cluster and its records show.
func (e *Engine) addClusterFacts(snapshot *history.Snapshot) {
	if e.OnPoll != nil {
		hosts := e.OnPoll(snapshot.Services)
		snapshot.PoweredOn, snapshot.MaybeRunning, snapshot.KeptOff = hosts.PoweredOn, hosts.MaybeRunning, hosts.KeptOff
		e.unhealthy, snapshot.FencedControllers = hosts.Unhealthy, hosts.Controllers
		snapshot.GuestReports = hosts.GuestReports
		e.noteDropped()
		snapshot.QueuePurgeable, snapshot.Dropped = hosts.QueuePurgeable, maps.Clone(e.dropped)
		snapshot.PoweredOnSince = e.notePoweredOn(snapshot.PoweredOn)
	}
	snapshot.Gap, snapshot.Answered = e.gap(snapshot.Services), e.Ledger.leftAPI
	if e.AbandonedUpTo != nil {
		snapshot.AbandonedUpTo = e.AbandonedUpTo()
	}
}

// fetchHostFacts fetches the facts about the host and its instances, but only those that affect an instance: the
// aggregates periodically, and the hypervisor, each image and each root disk once.
func (e *Engine) fetchHostFacts(ctx context.Context, services []nova.Service, servers []nova.Server) (err error) {
	if e.cloud.CanEvacuateStopped, err = e.Nova.CanEvacuateStopped(ctx); err != nil {
		return err
	}
	if e.cloud.Images == nil {
		e.cloud.Images, e.cloud.RootOnVolume = map[string]nova.Image{}, map[string]bool{}
		// The client has it cached since it listed the instances. Without an answer, the evacuation is attempted.
		e.hypervisor, _ = e.Nova.Hypervisor(ctx, e.Host)
	}
	service, _ := history.ServiceOf(services, e.Host)
	for range 2 { // an image may decide whether a rule about aggregates counts
		e.fetchAggregates(ctx, servers, e.cloud.WithoutAggregates().Of(service))
		if !e.fetchImages(ctx, servers, e.cloud.Of(service)) {
			break
		}
	}
	e.fetchRootDisks(ctx, servers, e.cloud.Of(service))
	return nil
}

// addHostFacts adds the facts about the host and its instances to the situation of a snapshot.
func (e *Engine) addHostFacts(snapshot history.Snapshot, s *Situation) {
	s.Facts, s.Unhealthy, s.Gap = e.cloud.Of(s.History.Service), e.unhealthy, snapshot.Gap
	if !e.hypervisor.SupportsEvacuation() {
		s.UnsupportedHypervisor = e.hypervisor.Type
	}
	s.NeverOff, s.AdmitRequested = snapshot.MaybeRunning[e.Host], e.AdmitRequested
	s.CanReturn = e.CanReturn != nil && e.CanReturn()
}

// fetchImages fetches each image on which a rule's decision depends, once. It reports whether any was missing.
func (e *Engine) fetchImages(ctx context.Context, servers []nova.Server, facts rules.HostFacts) (missing bool) {
	var unreachable error
	for _, s := range servers {
		if e.Policy.Rules.Of(s, facts).Missing == rules.Image {
			missing = true
			e.runQuery(query{imageKey(s.Image), queryImage}, &unreachable, func() error {
				image, err := e.Nova.Image(ctx, s.Image)
				if err == nil {
					e.cloud.Images[s.Image] = image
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
func (e *Engine) fetchAggregates(ctx context.Context, servers []nova.Server, facts rules.HostFacts) {
	undecided := func(s nova.Server) bool {
		_, missing := facts.SharesDiskOf(s)
		return missing == rules.Aggregates || e.Policy.Rules.Of(s, facts).Missing == rules.Aggregates
	}
	if e.Now().Sub(e.aggregatesFetchedAt) <= queryRetryInterval || !slices.ContainsFunc(servers, undecided) {
		return
	}
	e.cloud = e.cloud.WithoutAggregates()
	var unreachable error
	e.runQuery(query{"", queryAggregates}, &unreachable, func() error {
		all, err := e.Nova.Aggregates(ctx)
		if err == nil {
			e.cloud, e.aggregatesFetchedAt = e.cloud.WithAggregates(all), e.Now()
		}
		return err
	})
}

// rootDiskConcurrency limits the concurrent root disk queries.
const rootDiskConcurrency = 8

// fetchRootDisks queries whether root disks are volumes, for the instances whose decision depends on it.
func (e *Engine) fetchRootDisks(ctx context.Context, servers []nova.Server, facts rules.HostFacts) {
	var needed []nova.Server
	for _, s := range servers {
		_, ifChecked := facts.HasDiskOf(s)
		mayKeepDisk := e.hasRefusal || e.looker != nil || mayConfirm(s, e.Policy)
		isMissing := e.Policy.Rules.Missing(s, facts) == rules.RootDisk || mayKeepDisk && ifChecked == rules.RootDisk
		if isMissing && e.due(query{rootDiskKey(s.ID), queryRootDisk}) {
			needed = append(needed, s)
		}
	}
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
			e.cloud.RootOnVolume[s.ID] = onVolume[n]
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
