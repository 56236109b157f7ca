package operator

import (
	"context"
	"errors"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// DisksAtStake returns the instances that an evacuation under r would move with a disk that may be replaced. host is
// the name in Nova, and policy is the site's. It changes nothing.
func (o Commands) DisksAtStake(
	ctx context.Context, host string, r record.Record, policy settings.Policy,
) ([]nova.Server, error) {
	servers, err := o.Nova.Servers(ctx, host)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(servers, func(s nova.Server) bool { return s.Partial }) {
		return nil, errors.New("the instances are listed without their details")
	}
	judge := verify.DiskJudge{Cloud: o.Nova, Rules: policy.Rules}
	disks, err := judge.OfAll(ctx, verify.Source{Host: host, GaveUpDisks: r.Waiver.Given}, servers)
	if err != nil || !slices.ContainsFunc(disks, verify.Disk.MayBeReplaced) {
		return nil, err
	}
	// An observer revises the verdicts on a finished record, and the question is what a new owner would do.
	observation := evacuate.Observation{Host: host, Record: r.WithPhase(record.Evacuating)}
	listing, err := observation.Run(ctx, o.Nova, policy.For(r), o.Now)
	if err != nil {
		return nil, err
	}
	stays := map[string]bool{}
	for _, v := range listing.Instances {
		stays[v.ID] = v.State == record.InstanceSkipped
	}
	var atStake []nova.Server
	for n, s := range servers {
		if disks[n].MayBeReplaced() && !stays[s.ID] {
			atStake = append(atStake, s)
		}
	}
	return atStake, nil
}
