package operator

import (
	"context"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// This file has what the commands do about a host that keeps the old disks of instances without a proof. The
// supervisors enforce that wait, whatever is requested: see lifecycle's awaitProofs.

// UnprovenDisks returns the verifications of the hosts whose start may delete old disks, with only the results that
// lack a proof.
func UnprovenDisks(all []verify.Verification, hosts []Host) (unproven []verify.Verification) {
	for _, v := range all {
		keepsDisks := func(r record.Stored) bool {
			return r.Host == v.Key() && r.Storage.Kind != string(instancemonitor.Ceph)
		}
		isOfHost := func(h Host) bool { return slices.ContainsFunc(h.records(), keepsDisks) }
		v.Results = v.Unproven()
		if len(v.Results) > 0 && slices.ContainsFunc(hosts, isOfHost) {
			unproven = append(unproven, v)
		}
	}
	return unproven
}

// waiveProofs stores that the operator has accepted the loss of o.DisksAtStake. No other instance's proof is waived.
func (o Commands) waiveProofs(ctx context.Context) error {
	if len(o.DisksAtStake) == 0 {
		return nil
	}
	all, err := verify.Load(ctx, o.Records)
	var waived []verify.Verification
	for _, shown := range o.DisksAtStake {
		stored := shown
		if n := slices.IndexFunc(all, func(v verify.Verification) bool { return v.Key() == shown.Key() }); n >= 0 {
			stored = all[n]
		}
		// A proof may have come while the operator was reading.
		lacking := slices.DeleteFunc(stored.Unproven(), func(r verify.Result) bool {
			isSame := func(s verify.Result) bool { return s.Evacuation == r.Evacuation }
			return !slices.ContainsFunc(shown.Results, isSame)
		})
		waived = append(waived, stored.Waiving(lacking).Among(len(all)))
	}
	if err == nil {
		err = verify.Save(ctx, o.Records, waived)
	}
	if err != nil {
		return fmt.Errorf("store that the old disks are given up: %w", err)
	}
	return nil
}

// checkOldDisks returns an error if forgetting a host would open the gate that keeps such a disk.
func (o Commands) checkOldDisks(ctx context.Context, h Host) error {
	if !slices.ContainsFunc(h.records(), func(r record.Stored) bool { return r.Storage.HasMarked() && r.HoldsGate() }) {
		return nil
	}
	all, err := verify.Load(ctx, o.Records)
	unproven := UnprovenDisks(all, []Host{h})
	if err != nil || len(unproven) == 0 {
		return err
	}
	return fmt.Errorf("host %s: instance %s may need its old disk, which a boot without the record would delete. "+
		"Save that disk, then run 'nova-evac admit %[1]s'", h.Name, unproven[0].Results[0].Described())
}
