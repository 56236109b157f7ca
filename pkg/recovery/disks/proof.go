package disks

import (
	"cmp"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file has the facts of proofRules. verify.Prover gathers them, and stores the proofs.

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
}

func (m MarkAnswer) isNo() bool { return m.HasAnswered && m.Mark.IsZero() }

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
	// Needs is rules.RootDisk or rules.Aggregates if the caller has to set Arrival.HasDisk or Arrival.IsDeclared, and
	// to judge again.
	Needs rules.Fact
}

// Judge returns what follows for the arrival's proof.
func (a Arrival) Judge() Verdict { return proofRules.first(a) }

// HostsToAsk returns the hosts to ask for the source's mark: those on which the instance may have a disk, or may have
// got one.
func (a Arrival) HostsToAsk() []string {
	mayHaveDisk, _ := rules.HostFacts{}.HasDiskOf(a.Server)
	isElsewhere := a.Server.Host != "" && a.Server.Host != a.Source
	switch {
	case !mayHaveDisk, !isElsewhere, a.wasMissing():
		return nil
	case a.rebuilder() == "":
		return []string{a.Server.Host}
	}
	return []string{a.Server.Host, a.rebuilder()}
}

// rebuilder returns RebuiltOn while the proof is open. After that, the host may lose the storage without harm.
func (a Arrival) rebuilder() string {
	if !a.Proof.IsOpen() {
		return ""
	}
	return a.RebuiltOn
}

// said returns the answer of the instance's present host, unless the host that has rebuilt it lacks the mark. A
// migration has then taken a blank disk along.
func (a Arrival) said() MarkAnswer {
	if first := a.Answers[a.rebuilder()]; first.isNo() {
		return first
	}
	return a.Answers[a.Server.Host]
}

func (a Arrival) isProvenAndSilent() bool    { return a.Proof == Proven && !a.said().HasAnswered }
func (a Arrival) isDeleted() bool            { return a.IsDeleted }
func (a Arrival) wasMissing() bool           { return a.Proof == ProofMissing }
func (a Arrival) isUnread() bool             { return a.Server.ID == "" }
func (a Arrival) isInDeadCell() bool         { return a.Server.Partial }
func (a Arrival) hasNotLeft() bool           { return a.Server.Host == a.Source && a.Proof == "" }
func (a Arrival) isRootDiskUnknown() bool    { return a.HasDisk == nil }
func (a Arrival) hasOnlyVolumes() bool       { return !*a.HasDisk }
func (a Arrival) isDeclarationUnknown() bool { return a.IsDeclared == nil }
func (a Arrival) hasAnswer() bool            { return a.said().HasAnswered }
func (a Arrival) isDeclaredOutside() bool    { return *a.IsDeclared && a.IsOutside }

// hasFreshMark falls back on the evacuation's time. A host on Ceph returns without the proofs, and its record takes the
// time of its last mark along.
func (a Arrival) hasFreshMark() bool {
	return isFresh(a.said().Mark, cmp.Or(a.Storage.LastMark, a.Since))
}

// hasOldMarkThatCounts reports whether a mark counts as it does for a destination: under a declaration. It may be in a
// copy beneath a mount that has vanished, so a storage in which a host has found a fresh one is the true one.
func (a Arrival) hasOldMarkThatCounts() bool {
	return !a.said().Mark.IsZero() && *a.IsDeclared && !a.Storage.IsShared
}

// wasGivenUp reports whether the disk was lost on purpose. local_disks=evacuate gives up no disk that is believed to be
// shared, and a later waiver concerns no earlier arrival.
func (a Arrival) wasGivenUp() bool {
	isBelievedShared := *a.IsDeclared || a.Storage.IsShared
	isByChoice := a.Rules.GivesUpDiskOf(a.Server) && !isBelievedShared
	return a.Proof == "" && (a.Rules.GivesUpDisks || isByChoice)
}
