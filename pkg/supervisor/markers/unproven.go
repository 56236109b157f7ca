package markers

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// unproven returns the records of this supervisor's hosts whose release waits for the proof of a disk.
func (k *Keeper) unproven(all []record.Stored) []record.Stored {
	return lists.Without(all, func(r record.Stored) bool {
		return r.Err != nil || !r.Unreleased || !k.Handles(r.Record) || !k.AwaitsProofs(r.Record)
	})
}

// markUnproven adds to the marker of r's host that it waits for the proof of a disk. A gate that reaches only Nova
// would open otherwise, and Nova would delete the disk. markRelease ends that.
func (k *Keeper) markUnproven(ctx context.Context, r record.Record) error {
	services, err := k.Nova.Services(ctx)
	if err != nil {
		return err
	}
	before := k.Facts.Directory(services).Of(r)
	marker, marked := record.ParseMarker(before.Service.DisabledReason)
	if before.State != hostname.Unique || !before.Service.ForcedDown || !marked || marker.Unproven ||
		!stillCurrent(r, before.Service) {
		return nil
	}
	marker.Unproven, marker.Released = true, false
	return k.rewrite(ctx, r, before.Service, marker, func(now record.Stored) bool { return now.Unreleased })
}
