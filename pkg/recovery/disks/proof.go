package disks

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/lists"
)

// This file has the facts of proofRules. verify.Prover gathers them, and stores the proofs.
//
// A nova-compute that starts puts a file beside each evacuated instance's old files, and asks another host for it. It
// deletes them all after a no, even on a shared storage and under a running guest. It keeps them after an error. Zed
// asks the instance's present host. Nova 31 asks its rebuilder, and so do late releases of 28 to 30
// (nova/compute/manager.py, _destroy_evacuated_instances and _is_instance_storage_shared). So both hosts count.

// Proof says whether an evacuated instance's new host shows the mark of its old one. If so, both have the same storage,
// and the guest runs on its old disk. Only the arrivals from a host that has written a mark get a Proof.
type Proof string

// The values of Proof. They are stored, and never change.
const (
	// ProofAwaited: the new host has not answered yet.
	ProofAwaited Proof = "awaited"
	// ProofUnanswered: it has not for verify.ProofTimeout. It is still asked.
	ProofUnanswered Proof = "unanswered"
	// ProofNeedless: the instance has only volumes, or its disk was given up on purpose, or it has gone by a
	// declaration to a silent host outside the cluster.
	ProofNeedless Proof = "needless"
	// Proven: the new host has shown the mark. It may still lose the storage before the old host starts.
	Proven Proof = "proven"
	// ProofMissing: it has answered without the mark. No later answer undoes that: a mount that is put back shows the
	// mark and the old disk, while the guest runs on a blank disk beneath it.
	ProofMissing Proof = "missing"
	// ProofWaived: the instance is deleted, or an operator has admitted the old host without the proof.
	ProofWaived Proof = "waived"
)

// ProofOrder has the values in the order in which they replace each other. Nobody may modify it.
var ProofOrder = []Proof{"", ProofAwaited, ProofUnanswered, ProofNeedless, Proven, ProofMissing, ProofWaived}

// Later returns the value that replaces the other.
func (p Proof) Later(other Proof) Proof {
	return ProofOrder[max(slices.Index(ProofOrder, p), slices.Index(ProofOrder, other), 0)]
}

// IsLacking reports whether a proof is needed, and not there.
func (p Proof) IsLacking() bool { return p == ProofAwaited || p.HasFailed() }

// HasFailed reports whether a proof is lacking, and an operator has to know that.
func (p Proof) HasFailed() bool { return p == ProofUnanswered || p == ProofMissing }

// IsOpen reports whether an answer may yet decide the proof.
func (p Proof) IsOpen() bool { return p == "" || p == ProofAwaited || p == ProofUnanswered }

// MarkAnswer is what a host has said about the source's mark. The zero value is silence.
type MarkAnswer struct {
	HasAnswered bool
	// Mark is zero if the host finds none.
	Mark time.Time
	// Absent are the instances that it was asked for, and of which its storage certainly has no disk.
	Absent []string
}

// MarkAnswerOf returns the MarkAnswer in a monitor's answer to a question.
func MarkAnswerOf(q instancemonitor.DiskQuestion, answer instancemonitor.DiskAnswer) MarkAnswer {
	absent := lists.Without(q.Instances, func(id string) bool {
		return slices.Contains(answer.Found, id) || slices.Contains(answer.Unknown, id)
	})
	return MarkAnswer{HasAnswered: true, Mark: answer.Mark, Absent: absent}
}

// Arrival is what is known of one evacuated instance.
type Arrival struct {
	// Source is Nova's name of its old host, and Since the earliest start of an evacuation from there.
	Source string
	Since  time.Time
	// Storage and Rules are those of the source's record.
	Storage record.Storage
	Rules   rules.Set
	// Proof is the one that it has so far.
	Proof Proof
	// WasInDoubt is the IsInDoubt of its last Verdict. Silence does not end a doubt.
	WasInDoubt bool
	// Server is zero if Nova has not shown the instance.
	Server    nova.Server
	IsDeleted bool
	// RebuiltOn is the destination of its evacuation, or empty if Nova does not list that.
	RebuiltOn string
	// Answers are those of its HostsToAsk, by host. They may have other hosts too.
	Answers map[string]MarkAnswer

	// The following facts cost queries, so they are nil until a Verdict needs them.

	// HasDisk is whether the instance has a disk that is not a volume.
	HasDisk *bool
	// IsDeclared is whether the source is declared to share its disks.
	IsDeclared *bool
	// IsOutside is set with IsDeclared. It is true if the instance's present host is known to be no node of the cluster.
	IsOutside bool
}

// Verdict is an outcome of proofRules. With the zero value, the arrival keeps the proof that it has.
type Verdict struct {
	// Proof is ProofAwaited for any silence. The caller times that.
	Proof Proof
	// IsInDoubt is true if it has arrived with its disk, and has moved on. One of its hosts lacks the mark, and nobody has
	// shown that its old files are gone. The source has to wait, even if the arrival is Proven.
	IsInDoubt bool
	// Needs is rules.RootDisk or rules.Aggregates if the caller has to set Arrival.HasDisk or Arrival.IsDeclared, and
	// to judge again.
	Needs rules.Fact
}

// Judge returns what follows for the arrival's proof.
func (a Arrival) Judge() Verdict { return proofRules.first(a) }

// HostsToAsk returns the hosts to ask for the source's mark: the rebuilder and the present host of an instance that may
// have a disk.
func (a Arrival) HostsToAsk() []string {
	mayHaveDisk, _ := rules.HostFacts{}.HasDiskOf(a.Server)
	if !mayHaveDisk || a.Server.Host == a.Source || a.wasMissing() {
		return nil
	}
	hosts := slices.Compact([]string{a.rebuilder(), a.Server.Host})
	return slices.DeleteFunc(hosts, func(host string) bool { return host == "" })
}

// HasMovedOn reports whether the instance has left its rebuilder. Ask the hosts for its disk too, then.
func (a Arrival) HasMovedOn() bool { return a.rebuilder() != a.Server.Host }

// NeedsWitness reports whether only a third host can show that the old files of a proven instance are gone, by the
// answers so far. Add the answers of the hosts that have had the source's storage, then.
func (a Arrival) NeedsWitness() bool {
	isContested := a.WasInDoubt || a.isDenied(a.first()) || a.isDenied(a.present())
	hasWitness := a.counts(a.first()) || a.counts(a.present())
	return a.Proof == Proven && a.HasMovedOn() && !a.hasNoHost() && isContested && !hasWitness
}

// LackingRebuilder returns the rebuilder if the instance has moved on, and that host has answered without the mark.
// Otherwise it returns "".
func (a Arrival) LackingRebuilder() string {
	if !a.HasMovedOn() || !a.isDeniedByRebuilder() {
		return ""
	}
	return a.rebuilder()
}

func (a Arrival) rebuilder() string { return cmp.Or(a.RebuiltOn, a.Server.Host) }

// first returns the rebuilder's answer. It says nothing about an instance that Nova has on the source.
func (a Arrival) first() MarkAnswer {
	if a.Server.Host == a.Source {
		return MarkAnswer{}
	}
	return a.Answers[a.rebuilder()]
}

func (a Arrival) present() MarkAnswer { return a.Answers[a.Server.Host] }

// isFresh falls back on the evacuation's time. A host on Ceph returns without the proofs, and its record takes the time
// of its last mark along.
func (a Arrival) isFresh(m MarkAnswer) bool {
	return isFresh(m.Mark, cmp.Or(a.Storage.LastMark, a.Since))
}

// counts reports whether an answer shows the source's storage. An old mark counts as it does for a destination: under
// a declaration. It may be in a copy beneath a mount that has vanished, so a storage in which a host has found a fresh
// one is the true one.
func (a Arrival) counts(m MarkAnswer) bool {
	isDeclared := a.IsDeclared != nil && *a.IsDeclared
	return a.isFresh(m) || (!m.Mark.IsZero() && isDeclared && !a.Storage.IsShared)
}

func (a Arrival) isDenied(m MarkAnswer) bool { return m.HasAnswered && !a.counts(m) }

// isAgreed reports whether one of the two hosts has given such an answer, and the other has too or is silent.
func (a Arrival) isAgreed(isYes func(MarkAnswer) bool) bool {
	first, present := a.first(), a.present()
	if first.HasAnswered && present.HasAnswered {
		return isYes(first) && isYes(present)
	}
	return !a.WasInDoubt && (isYes(first) || isYes(present))
}

func (a Arrival) isSilent() bool              { return !a.first().HasAnswered && !a.present().HasAnswered }
func (a Arrival) isProvenAndSilent() bool     { return a.Proof == Proven && a.isSilent() && !a.WasInDoubt }
func (a Arrival) isDeleted() bool             { return a.IsDeleted }
func (a Arrival) wasMissing() bool            { return a.Proof == ProofMissing }
func (a Arrival) isUnread() bool              { return a.Server.ID == "" }
func (a Arrival) isInDeadCell() bool          { return a.Server.Partial }
func (a Arrival) hasNotLeft() bool            { return a.Server.Host == a.Source && a.Proof == "" }
func (a Arrival) hasNoHost() bool             { return a.Server.Host == "" }
func (a Arrival) hasOnlyFreshMarks() bool     { return a.isAgreed(a.isFresh) }
func (a Arrival) isRootDiskUnknown() bool     { return a.HasDisk == nil }
func (a Arrival) hasOnlyVolumes() bool        { return !*a.HasDisk }
func (a Arrival) isDeclarationUnknown() bool  { return a.IsDeclared == nil }
func (a Arrival) hasOnlyMarksThatCount() bool { return a.isAgreed(a.counts) }
func (a Arrival) isDeniedByRebuilder() bool   { return a.isDenied(a.first()) }
func (a Arrival) isSilentOutside() bool       { return *a.IsDeclared && a.IsOutside && a.isSilent() }

// hasArrivedWithItsDisk reports whether the rebuild is known to have found the old disk.
func (a Arrival) hasArrivedWithItsDisk() bool {
	return a.Proof == Proven || a.WasInDoubt || a.counts(a.first())
}

// hasTakenItsDiskAway reports whether the old files are no longer the disk of an instance that has arrived with it: it
// is shelved, or a host with the source's storage finds none of them. The word of its present host would not do. That
// host may have lost the mount, and have a stale copy beneath it.
func (a Arrival) hasTakenItsDiskAway() bool {
	if !a.hasArrivedWithItsDisk() || !a.HasMovedOn() {
		return false
	}
	for _, m := range a.Answers {
		if a.counts(m) && slices.Contains(m.Absent, a.Server.ID) {
			return true
		}
	}
	return a.hasNoHost()
}

// hasLapsed reports whether the rebuilder has lost the storage in which a proven instance still has its disk.
func (a Arrival) hasLapsed() bool {
	usesOldFiles := !a.HasMovedOn() || a.counts(a.present())
	return a.hasArrivedWithItsDisk() && a.isDeniedByRebuilder() && usesOldFiles
}

// wasGivenUp reports whether the disk was lost on purpose. local_disks=evacuate gives up no disk that is believed to be
// shared, and a later waiver concerns no earlier arrival.
func (a Arrival) wasGivenUp() bool {
	isBelievedShared := *a.IsDeclared || a.Storage.IsShared
	isByChoice := a.Rules.GivesUpDiskOf(a.Server) && !isBelievedShared
	return a.Proof == "" && (a.Rules.GivesUpDisks || isByChoice)
}
