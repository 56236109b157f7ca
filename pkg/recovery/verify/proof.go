package verify

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/disks"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// DiskMayBeReplaced reports whether the instance may have lost the data on its local disk. A proof outranks Disk, which
// a late answer cannot lower, and which a supervisor of 0.8.0 judges by the declarations.
func (r Result) DiskMayBeReplaced() bool { return r.Proof != disks.Proven && r.Disk.MayBeReplaced() }

// WarnsOfDisk reports whether operators are warned that the instance may have lost that data.
func (r Result) WarnsOfDisk() bool { return r.Proof != disks.Proven && r.Disk == DiskAtRisk }

// PagesForDisk reports whether that warning is a critical alert: nova-evac has believed that the disk is shared.
func (r Result) PagesForDisk() bool { return r.WarnsOfDisk() && r.Proof.HasFailed() }

// withProof returns the result with a proof, unless it has a later one, and with the Disk that follows from that.
func (r Result) withProof(p disks.Proof) Result {
	r.Proof = r.Proof.Later(p)
	switch {
	case r.Proof.HasFailed():
		r.Disk = r.Disk.later(DiskAtRisk)
	case r.Proof == disks.Proven:
		r.Disk = r.Disk.later(DiskKept)
	}
	return r
}

// Unproven returns the results whose Proof is lacking, the missing ones first and the awaited ones last.
func (v Verification) Unproven() []Result {
	lacking := lists.Filter(v.Results, func(r Result) bool { return r.Proof.IsLacking() })
	slices.SortStableFunc(lacking, func(a, b Result) int {
		return slices.Index(disks.ProofOrder, b.Proof) - slices.Index(disks.ProofOrder, a.Proof)
	})
	return lacking
}

// HasProofs reports whether any result has a Proof that says something about its disk.
func (v Verification) HasProofs() bool {
	return slices.ContainsFunc(v.Results, func(r Result) bool { return r.Proof != "" && r.Proof != disks.ProofNeedless })
}

// AwaitsProofs reports whether a result's Proof is ProofAwaited.
func (v Verification) AwaitsProofs() bool {
	return slices.ContainsFunc(v.Results, func(r Result) bool { return r.Proof == disks.ProofAwaited })
}

// NeedsProver reports whether a proof is open, or raises an alert that its instance's deletion would end. hasMarked is
// that of Subject.Storage.
func (v Verification) NeedsProver(hasMarked bool) bool {
	return slices.ContainsFunc(v.Results, func(r Result) bool { return r.isToBeProven(hasMarked) || r.PagesForDisk() })
}

func (r Result) isToBeProven(hasMarked bool) bool {
	return r.Instance != "" && r.Proof.IsOpen() && (hasMarked || r.Proof != "")
}

// Waiving returns the verification after an operator has accepted that the old disks of some results are lost.
func (v Verification) Waiving(results []Result) Verification {
	waived := slices.Clone(results)
	for n := range waived {
		waived[n].Proof, waived[n].Disk = disks.ProofWaived, DiskAccepted
	}
	return v.WithProofs(Verification{Results: waived})
}

// WithProofs returns v with the proofs in another verification of the same host. Unlike Merge, it takes no State.
func (v Verification) WithProofs(other Verification) Verification {
	var changed []Result
	for _, theirs := range other.Results {
		if theirs.Proof == "" {
			continue
		}
		ours, isKnown := v.Find(theirs.Evacuation)
		if !isKnown {
			ours = Result{Evacuation: theirs.Evacuation, State: Starting}
		}
		if ours.Proof.Later(theirs.Proof) == theirs.Proof && ours.State != NeedsLook { // a finding has its own host
			ours.Host = cmp.Or(theirs.Host, ours.Host)
		}
		ours.Instance, ours.Name = cmp.Or(ours.Instance, theirs.Instance), cmp.Or(ours.Name, theirs.Name)
		ours.LackedOn = cmp.Or(ours.LackedOn, theirs.LackedOn)
		ours.Proof, ours.Disk = ours.Proof.Later(theirs.Proof), ours.Disk.later(theirs.Disk)
		changed = append(changed, ours)
	}
	if v.Host == "" {
		v.Host, v.Source, v.Since = other.Host, other.Source, other.Since
	}
	return v.with(changed)
}

// proofKey begins the key of the list of the results that have one value of Proof. Release 0.8.0 skips it.
const proofKey = "proof,"

// proofLists encodes the results' Proof: one list for each value, after a space.
func proofLists(results []Result) (all []string) {
	evacuations := map[disks.Proof][]int{}
	for _, r := range results {
		evacuations[r.Proof] = append(evacuations[r.Proof], r.Evacuation)
	}
	for _, p := range slices.Backward(disks.ProofOrder[1:]) {
		if len(evacuations[p]) > 0 {
			all = append(all, fmt.Sprintf(" %s%s=%s", proofKey, p, encodeSteps(evacuations[p])))
		}
	}
	return all
}

// parseProofLists returns the Proof of each evacuation in the pairs of a stored value.
func parseProofLists(pairs map[string]string) map[int]disks.Proof {
	proofs := map[int]disks.Proof{}
	for _, p := range disks.ProofOrder[1:] {
		for _, id := range parseSteps(pairs[proofKey+string(p)]) {
			proofs[id] = p
		}
	}
	return proofs
}

// WhyUnproven says in a sentence why an instance from source may run on a blank disk. r.Proof must be lacking.
func (r Result) WhyUnproven(source string) string {
	host := cmp.Or(r.LackedOn, r.Host, "its new host")
	if r.Proof == disks.ProofMissing {
		return fmt.Sprintf("The storage of %s was not on %s after the instance had arrived.", source, host)
	}
	return fmt.Sprintf("No instance monitor has shown that %s has the storage of %s.", host, source)
}

// Described returns the instance's name and ID, as far as they are known.
func (r Result) Described() string {
	if r.Name == "" {
		return cmp.Or(r.Instance, fmt.Sprint("of evacuation ", r.Evacuation))
	}
	return strings.TrimSpace(record.QuoteName(r.Name) + " " + r.Instance)
}

// SaveOldDisk says in sentences what an operator does about an instance from source whose proof has failed.
func (r Result) SaveOldDisk(source string) string {
	copyDisk := "copy its old disk from the instance storage of " + source + "."
	if r.Proof == disks.ProofMissing {
		// A copy beneath a missing mount would be hidden when that returns, with all that the guest has written since.
		return fmt.Sprintf("Stop the instance, and do not migrate it. If %s has lost the mount, repair that. Otherwise %s",
			cmp.Or(r.LackedOn, "its host"), copyDisk)
	}
	return "Start that monitor, or check the instance's data. If that is lost, " + copyDisk
}
