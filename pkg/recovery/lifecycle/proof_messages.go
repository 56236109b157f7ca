package lifecycle

import (
	"fmt"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// disksUnproven reports the instances for whose proofs a host waits. The first is the most urgent one.
func disksUnproven(r record.Record, unproven []verify.Result) blocker {
	first, others := unproven[0], ""
	if len(unproven) > 1 {
		others = fmt.Sprintf(" and %d more", len(unproven)-1)
	}
	b := record.NoActionNeeded(record.ReasonDiskUnproven,
		fmt.Sprintf("Instance %s%s may run on a blank disk. %s", first.Described(), others, first.WhyUnproven(r.Host)),
		r.Host+" is kept from starting, since it would delete the old disk.")
	if first.Proof.HasFailed() {
		return b.Requiring(record.Steps(first.SaveOldDisk(r.Host), "To start the host anyway: nova-evac admit "+r.Host))
	}
	// The timeout only counts if no supervisor lives long enough to find the proof unanswered.
	return b.Unless(2*verify.ProofTimeout, "check the instance monitors: nova-evac check")
}
