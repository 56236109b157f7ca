// Package plan shows what would happen to the instances of a host if it failed now: the order of their evacuation,
// where they fit, and how long it takes. Package evacuate predicts the requests, and package forecast what Nova does
// with them. The caveats are those of package check.
package plan

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/check"
	reports "github.com/nova-evac/nova-evac/pkg/command/report"
	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// Plan is what would happen to the instances of a host if it failed now.
type Plan struct {
	// Host is the host's name in Nova. Node is its name in the cluster, if that differs.
	Host      string    `json:"host"`
	Node      string    `json:"node,omitempty"`
	CreatedAt time.Time `json:"made"`
	// Evacuated is the number of instances that would be evacuated, and Remaining the number that would not.
	// Concurrency is the number of evacuations in progress at a time.
	Evacuated   int `json:"evacuated"`
	Remaining   int `json:"left"`
	Concurrency int `json:"at_once"`
	// Instances lists those that would be evacuated, in order, followed by those that would not.
	Instances []Instance `json:"instances"`
	// Capacity shows whether the evacuated instances fit elsewhere. It is nil if placement provides no data.
	Capacity *forecast.Loss `json:"room"`
	// Time is how long the evacuation would take. It is nil if Nova has no past evacuation to estimate from.
	Time *Estimate `json:"time"`
	// Storage is the host's storage, with all hosts that use it. It is zero unless the host's monitor has looked.
	Storage disks.Group `json:"storage,omitzero"`
	// Notes describe anything unusual about the host's current state, and any facts that are missing.
	Notes []string `json:"notes"`
}

// Instance is what would happen to one instance.
type Instance struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Project is the ID of its project. ProjectName is empty if Keystone does not tell it.
	Project     string `json:"project_id"`
	ProjectName string `json:"project_name,omitempty"`
	// State is its vm_state.
	State string `json:"vm_state"`
	// Position is its place in the evacuation order, counting from 1, or 0 if it is not evacuated. Tier is its tier;
	// the next tier waits until all instances of this one are recovered.
	Position int `json:"turn"`
	Tier     int `json:"tier"`
	// To is the host that its request names. It is empty if Nova's scheduler chooses, or that host has no room for it.
	To string `json:"to,omitempty"`
	// Hosts are the hosts that currently have capacity for it, or nil if that is unknown.
	Hosts []string `json:"hosts"`
	// Rule describes why it is evacuated, or why not.
	Rule string `json:"rule"`
	// DiskMayBeReplaced is true if it is evacuated with a disk that no other host is known to have, or was given up.
	DiskMayBeReplaced bool `json:"disk_may_be_replaced,omitempty"`
	// Outcome and Obstacle are as in forecast.Prospect.
	Outcome  forecast.Outcome   `json:"outcome"`
	Obstacle *forecast.Obstacle `json:"obstacle,omitempty"`
}

// Estimate is how long an evacuation would take, from the fencing until the last instance is recovered.
type Estimate struct {
	Total reports.Seconds `json:"seconds"`
	// Median and Worst describe the past evacuations that the estimate is based on, and Samples is their number.
	Median  reports.Seconds `json:"median_seconds"`
	Worst   reports.Seconds `json:"worst_seconds"`
	Samples int             `json:"evacuations"`
}

// newPlan returns the plan for a host. predictions are the engine's verdicts, and durations are those of the
// cloud's latest evacuations, newest first.
func newPlan(f forecast.Facts, host string, predictions []evacuate.Prediction, durations []time.Duration) Plan {
	policy := f.Supervisor.Policy
	c := Plan{Host: host, Concurrency: policy.MaxInFlight, Instances: []Instance{},
		Storage: f.Cloud.Marks.GroupOf(host), Notes: []string{}}
	if isAlone := len(c.Storage.Hosts) < 2; isAlone && f.Cloud.KnownSharing.Of(host) != nil {
		c.Notes = append(c.Notes, "Its disks are known to have been shared, so local_disks=evacuate gives up none.")
	}
	if f.Cloud.Services.Err == nil {
		c.Concurrency = min(c.Concurrency, policy.Limit(len(history.Destinations(f.Cloud.Services.Value, host))))
	}
	if avoided := f.AvoidedHosts(host); len(avoided) > 0 {
		c.Notes = append(c.Notes, "A health check fails on "+hostname.Abridged(avoided, maxNamed)+
			". Capacity there is not counted, and is used only for instances that no other host accepts.")
	}
	if hosts := hostsWithoutNetwork(f.Cloud, host); len(hosts) > 0 {
		c.Notes = append(c.Notes, "Neutron has no live network agent on "+hostname.Abridged(hosts, maxNamed)+
			". Capacity there is not counted.")
	}
	failure := forecast.FailureOf(f, host, predictions)
	var remaining []Instance
	mayLoseDisk := diskRisk(f, host)
	for _, i := range failure.Prospects {
		p := Instance{ID: i.ID, Name: i.Name, State: i.Server.VMState, Tier: i.Tier, Hosts: i.Hosts,
			Project: i.Server.Project, Rule: ruleOf(i, failure.Loss), Outcome: i.Outcome, Obstacle: i.Obstacle}
		if !i.Moves {
			remaining = append(remaining, p)
			continue
		}
		p.Position, p.To = len(c.Instances)+1, i.To
		if p.Hosts != nil && !slices.Contains(p.Hosts, p.To) && i.MayRunOn == "" {
			p.To = "" // the scheduler would refuse that host, and the next request names another
		}
		if mayLoseDisk(i.Server) {
			p.DiskMayBeReplaced, p.Rule = true, p.Rule+"; its local disk may be replaced by a blank one"
		}
		c.Instances = append(c.Instances, p)
	}
	c.Evacuated, c.Remaining = len(c.Instances), len(remaining)
	c.Instances = append(c.Instances, remaining...)
	c.Notes = append(append(c.Notes, check.Caveats(f, host)...), check.StrainNotes(failure.Loss)...)
	if failure.HasLoss {
		c.Capacity = &failure.Loss
	}
	c.Time = estimate(c.tierSizes(c.Evacuated-failure.Loss.Unplaced), c.Concurrency, policy.TierDelay, durations)
	if c.Time != nil {
		c.Time.Total += reports.Seconds(max(startDelay, f.Supervisor.EvacuateDelay))
	}
	return c
}

// maxNamed is the most hosts that a note names.
const maxNamed = 4

// hostsWithoutNetwork returns the hosts that run without their network agent, except one.
func hostsWithoutNetwork(cloud *forecast.Cloud, except string) (hosts []string) {
	for _, s := range cloud.Services.Value {
		if s.Host != except && cloud.RunsWithoutNetwork(s) {
			hosts = append(hosts, s.Host)
		}
	}
	return hosts
}

// diskRisk returns a function that reports whether an instance's evacuation from a host may replace its disk.
func diskRisk(f forecast.Facts, host string) func(nova.Server) bool {
	facts, local := f.Cloud.HostFacts()(host), f.Cloud.Placement.Value.LocalDisks()
	hasPlacement := f.Cloud.Placement.Err == nil && !f.Cloud.NoPlacement
	return func(s nova.Server) bool {
		hasDisk, missing := facts.HasDiskOf(s)
		isOnVolume := missing == rules.RootDisk && hasPlacement && !local[s.ID]
		isShared, _ := facts.SharesDiskOf(s)
		isProtected := isShared && !f.Supervisor.Policy.Rules.GivesUpDisks
		return hasDisk && !isOnVolume && !isProtected
	}
}

// ruleOf describes why an instance is evacuated, or why not.
func ruleOf(p forecast.Prospect, loss forecast.Loss) string {
	switch {
	case !p.Moves && p.Obstacle != nil:
		return "not recovered: " + p.Obstacle.Explanation()
	case p.Outcome == forecast.NoHost:
		return "down until a host accepts it. Missing: " + forecast.JoinShortages(loss.ShortagesByID[p.ID])
	case p.Outcome == forecast.Delayed:
		return "evacuated late: " + p.Obstacle.Explanation()
	case p.Obstacle != nil && p.MayRunOn == "": // the engine's own rule names a guest on another host
		return "evacuated, but the result is unknown (" + p.Obstacle.ID + ")"
	}
	return p.Rule
}

const (
	// startDelay is the time from a fencing to the first request, in which the record is noticed and claimed, and the
	// host is forced down in Nova.
	startDelay = 3 * time.Second
	// slotGap is the time from the end of an evacuation to the start of the next one in its slot.
	slotGap = time.Second
)

// tierSizes returns the number of instances in each tier, in order. It counts only the first limit instances.
func (c Plan) tierSizes(limit int) []int {
	var sizes []int
	for n, i := range c.Instances {
		if i.Position == 0 || n >= limit {
			break
		}
		if n == 0 || i.Tier != c.Instances[n-1].Tier {
			sizes = append(sizes, 0)
		}
		sizes[len(sizes)-1]++
	}
	return sizes
}

// estimate returns how long the evacuation of the tiers takes, from the first request. It assigns the past durations to
// the instances cyclically. It returns nil if there is nothing to evacuate, or no past evacuation.
func estimate(tiers []int, concurrency int, delay time.Duration, durations []time.Duration) *Estimate {
	if len(tiers) == 0 || len(durations) == 0 {
		return nil
	}
	slots := make([]time.Duration, max(min(concurrency, slices.Max(tiers)), 1)) // when each slot becomes free
	sent := 0
	for n, instances := range tiers {
		if ready := slices.Max(slots); n > 0 {
			for slot := range slots {
				slots[slot] = ready + delay
			}
		}
		for range instances {
			first := slices.Index(slots, slices.Min(slots))
			slots[first] += durations[sent%len(durations)] + slotGap
			sent++
		}
	}
	sorted := slices.Sorted(slices.Values(durations))
	return &Estimate{Total: reports.Seconds(slices.Max(slots)), Samples: len(durations),
		Median: reports.Seconds(sorted[len(sorted)/2]), Worst: reports.Seconds(sorted[len(sorted)-1])}
}
