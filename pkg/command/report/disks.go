package report

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// JudgeDisks sets f.ReplacedDisks. A supervisor's result counts, because it dates from the evacuation. Without one, the
// present declarations decide.
func (v Verifier) JudgeDisks(ctx context.Context, f *Facts, cloud verify.DiskAPI) {
	journaled, isProven := map[int]bool{}, map[int]bool{}
	for _, e := range f.Fencing.Verifications {
		journaled[e.Evacuation] = journaled[e.Evacuation] || e.Name == event.DiskReplaced
		if e.Name == event.DiskProven || e.Proof == disks.ProofMissing { // a proof may lapse
			isProven[e.Evacuation] = e.Name == event.DiskProven
		}
	}
	f.ReplacedDisks = map[string]bool{}
	var unjudged []nova.Server
	evacuations := arrivals(f.Migrations)
	for _, id := range slices.Sorted(maps.Keys(evacuations)) {
		stored, _ := v.stored(evacuations[id])
		server, exists := f.Servers[id]
		switch {
		case stored.Proof == disks.Proven, isProven[evacuations[id]] && stored.Proof != disks.ProofMissing:
		case journaled[evacuations[id]], stored.DiskMayBeReplaced(), stored.Proof.IsLacking():
			f.ReplacedDisks[id] = true
		case stored.Disk == verify.DiskUnjudged && exists:
			unjudged = append(unjudged, server)
		}
	}
	from := verify.Source{Host: f.Service.Host, GaveUpDisks: f.Fencing.Record != nil && f.Fencing.Record.Waiver.Given}
	disks, err := (&verify.DiskJudge{API: cloud}).OfAll(ctx, from, unjudged)
	for n, s := range unjudged {
		f.ReplacedDisks[s.ID] = disks[n] != verify.DiskKept // unknown is not safe
	}
	if err != nil {
		f.Gaps = append(f.Gaps, fmt.Sprintf("which instances have a local disk: %v", err))
	}
}

// diskSummary returns a sentence with a leading space if disks may have been replaced, and otherwise "".
func (r Report) diskSummary() string {
	n := count(r.Instances, func(i Instance) bool { return i.DiskMayBeReplaced })
	if n == 0 {
		return ""
	}
	return " CHECK THE DATA of " + screen.Plural(n, "instance, whose local disk", "instances, whose local disks") +
		" may have been replaced."
}
