package operator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
	"github.com/nova-evac/nova-evac/pkg/util/parallel"
)

// This file finds the disks that a command can cost.

// DiskQueryTimeout limits the queries for one warning about disks. Instances are down meanwhile, and Nova may be away.
const DiskQueryTimeout = 10 * time.Second

// DiskStake has the instances of one host whose disks its evacuation may replace.
type DiskStake struct {
	// Record is the one under which the host would be evacuated.
	Record    record.Record
	Instances []nova.Server
	// Err is why the instances are unknown.
	Err error
}

// DiskStakes asks Nova which disks the evacuations under these records may replace, and omits the hosts without any.
// policy is the site's. If noNova is not nil, it says why o.Nova must not be used. DiskStakes changes nothing.
func (o Commands) DiskStakes(
	ctx context.Context, records []record.Record, policy settings.Policy, noNova error,
) []DiskStake {
	ctx, cancel := context.WithTimeout(ctx, DiskQueryTimeout)
	defer cancel()
	var services []nova.Service
	err := noNova
	if err == nil && len(records) > 0 {
		services, err = o.Nova.Services(ctx)
	}
	stakes := make([]DiskStake, len(records))
	group := parallel.Limited(verify.Concurrency)
	for n, r := range records {
		stakes[n] = DiskStake{Record: r, Err: err}
		if err == nil {
			group.Go(func() {
				stakes[n].Instances, stakes[n].Err = o.disksAtStake(ctx, services, r, policy)
			})
		}
	}
	group.Wait()
	return slices.DeleteFunc(stakes, func(s DiskStake) bool {
		set := policy.For(s.Record).Rules
		leavesDisks := set.LocalDisks != rules.Evacuate && !set.GivesUpDisks
		return len(s.Instances) == 0 && (s.Err == nil || leavesDisks)
	})
}

// disksAtStake returns the instances that an evacuation under r would move with a disk that may be replaced.
func (o Commands) disksAtStake(
	ctx context.Context, services []nova.Service, r record.Record, policy settings.Policy,
) ([]nova.Server, error) {
	match := hostname.NewDirectory(services, o.Domain, history.ClockOf(o.Nova.Skew())).Of(r)
	if match.State != hostname.Unique {
		return nil, errors.New("the record matches no unique host in Nova")
	}
	host := match.Service.Host
	servers, err := o.Nova.Servers(ctx, host)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(servers, func(s nova.Server) bool { return s.Partial }) {
		return nil, errors.New("the instances are listed without their details")
	}
	judge := verify.DiskJudge{API: o.Nova, Rules: policy.Rules}
	disks, err := judge.OfAll(ctx, verify.Source{Host: host, GaveUpDisks: r.Waiver.Given}, servers)
	if err != nil || !slices.ContainsFunc(disks, verify.Disk.MayBeReplaced) {
		return nil, err
	}
	// An observer revises the verdicts on a finished record, and the question is what a new owner would do.
	observation := evacuate.Observation{Host: host, Record: r.WithPhase(record.Evacuating),
		Monitors: o.Monitors, AsksMonitors: o.AsksMonitors, Cluster: o.clusterOf(r)}
	listing, err := observation.Run(ctx, o.Nova, policy.For(r), o.Now)
	if err != nil {
		return nil, err
	}
	isSafe := map[string]bool{}
	for _, v := range listing.Instances {
		// Such a disk goes only to a host that has it. A waiver ends that as soon as no host says yes.
		keepsDisk := !r.Waiver.Given && (v.SharedDisk || v.Decision.Skip == rules.LocalDisk)
		isSafe[v.ID] = v.State == record.InstanceSkipped || keepsDisk
	}
	var atStake []nova.Server
	for n, s := range servers {
		if disks[n].MayBeReplaced() && !isSafe[s.ID] {
			atStake = append(atStake, s)
		}
	}
	return atStake, nil
}

// recordedCluster is the evacuate.Cluster of a command, which has only the store.
type recordedCluster struct {
	evacuate.NoCluster
	record  record.Record
	sharing store.Sharings
}

func (o Commands) clusterOf(r record.Record) recordedCluster {
	return recordedCluster{evacuate.NoCluster{Died: r.NovaMarker().Since}, r, o.Records}
}

// LastMark returns what is known of the disks of r's host. Until a claim has stored a better time, the fencing
// counts.
func (c recordedCluster) LastMark() (time.Time, bool) {
	return cmp.Or(c.record.Storage.LastMark, c.record.Since), c.record.Storage.HasMarked()
}

func (c recordedCluster) KnownGroup(ctx context.Context, host string) ([]string, error) {
	known, err := disks.Load(ctx, c.sharing)
	return known.Of(host), err
}

// WithOldDisks returns the verifications of those hosts whose admission deletes old disks: their nova-compute has yet
// to start, and instances that have left them may have got blank disks.
func WithOldDisks(all []verify.Verification, hosts []Host) []verify.Verification {
	return lists.Without(all, func(v verify.Verification) bool {
		holdsDisks := func(h Host) bool {
			hasNotStarted := h.Record.Power == record.PowerOff || h.Record.HoldsGate()
			return h.Recorded && h.Record.Host == v.Host && hasNotStarted
		}
		return len(v.ReplacedDisks()) == 0 || !slices.ContainsFunc(hosts, holdsDisks)
	})
}
