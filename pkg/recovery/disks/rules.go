// Package disks decides which hosts have an instance's disk, and whether an evacuated guest is proven to run on it.
// Nova does not know who shares a storage. A destination that lacks a disk builds a blank one, and the old host deletes
// the real one when it returns. So each instance monitor writes a mark into its storage, and the hosts are asked.
//
//	while all is well    reports -> View -> groups   -> Known, in the CIB    who shares, when nobody can answer
//	                                     -> troubleRules                     what status and check warn of
//	                                     -> View.Ask -> looks                for check, plan, forecasts and drains
//	a host has failed    looks   -> sightRules -> Reach                      where may the instance go?
//	                                           -> waitRules, timeoutRules    if nowhere, does it wait?
//	it has arrived       answers -> proofRules -> Proof                      may its old host start?
//
// The tables follow below, and a new rule is a row in one of them. Others gather the facts, and act on the outcomes:
// package finder for troubles, package evacuate for sights and waits, and verify.Prover for proofs. Here only ask.go
// and Load do I/O.
//
// # Words
//
//	disk        a root or ephemeral disk that is not a volume
//	storage     the directory, Ceph pool or volume group in which a nova-compute keeps the disks
//	source      the host whose disks are in question
//	mark        a host's name with a time, in its storage; two times are compared only if one clock has given both
//	fresh       a mark that is at most MarkLifetime older than its writer's last one
//	group       the hosts that use one storage now
//	known       a host that has been seen in a group with others, and not since shown to have left it
//	declared    a host in an aggregate with nova-evac:shared_disks=true
//	look        what one host has answered about the source's mark and disks
//	sight       whether one host has one disk: Yes, Declared, No or Unknown
//	silence     anything but a yes or a no, from a host that may have the disk
//	reach       the usable hosts, by their sights of one disk
//	arrival     an instance that an evacuation has moved
//	rebuilder   the host to which it was evacuated; it may have moved on since
//	proof       whether an arrival's rebuilder, or else its present host, shows the source's mark
//	trouble     what would keep the disks of a running host from moving
package disks

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
)

// sightRules decide whether a host has an instance's disk. If none holds, that is Unknown.
var sightRules = table[answer, Sight]{
	{answer.isStillLooking, Unknown}, // its no would outrank a declaration
	{answer.isSilentAndDeclared, Declared},
	{answer.isSilent, Unknown},
	{answer.lacksDisk, No},
	{answer.hasFreshMark, Yes},
	{answer.isFromOtherStorage, Unknown}, // no declaration makes that disk the source's
	{answer.isUnderDeclaration, Yes},
}

// waitRules decide whether an instance waits for a yes, while no host can be chosen for its disk.
var waitRules = table[waitingDisk, bool]{
	{waitingDisk.lacksFirstAnswers, true},
	{waitingDisk.isNobodyAsked, false},
	{waitingDisk.isSourceOn, false}, // it would be fenced for the sake of an instance that most likely cannot move
	{waitingDisk.isAnswerPending, true},
	{waitingDisk.isOverdue, false},
	{waitingDisk.isInGap, true},
	{waitingDisk.haveAllSaidNo, false},
	{otherwise[waitingDisk], true},
}

// timeoutRules decide how long it waits at most. The engine's timers and messages follow them.
var timeoutRules = table[waitingDisk, time.Duration]{
	{waitingDisk.isSourceFullMember, answerTimeout}, // it may be the missing storage
	{waitingDisk.isSharedInSilence, sharedTimeout},
	{otherwise[waitingDisk], answerTimeout},
}

// proofRules decide whether an evacuated instance is proven to run on its old disk, and whether a start of its old host
// would still spare that disk. A rule may read a fact that costs a query only below the rule that Needs it.
var proofRules = table[Arrival, Verdict]{
	{Arrival.isProvenAndSilent, Verdict{}}, // Nova keeps the files if those hosts do not answer it either
	{Arrival.isDeleted, Verdict{Proof: ProofWaived}},
	{Arrival.wasMissing, Verdict{}},
	{Arrival.isUnread, Verdict{}},
	{Arrival.isInDeadCell, Verdict{Proof: ProofAwaited}},
	{Arrival.hasNotLeft, Verdict{}}, // its evacuation is open
	{Arrival.hasOnlyFreshMarks, Verdict{Proof: Proven}},
	{Arrival.isRootDiskUnknown, Verdict{Needs: rules.RootDisk}},
	{Arrival.hasOnlyVolumes, Verdict{Proof: ProofNeedless}},
	{Arrival.isDeclarationUnknown, Verdict{Needs: rules.Aggregates}},
	{Arrival.hasOnlyMarksThatCount, Verdict{Proof: Proven}},
	{Arrival.hasLapsed, Verdict{Proof: ProofMissing}},
	{Arrival.hasTakenItsDiskAway, Verdict{Proof: Proven}},
	{Arrival.hasArrivedWithItsDisk, Verdict{Proof: ProofAwaited, IsInDoubt: true}}, // a migration may just be ending
	{Arrival.wasGivenUp, Verdict{Proof: ProofNeedless}},
	{Arrival.isDeniedByRebuilder, Verdict{Proof: ProofMissing}}, // a migration takes a blank disk along
	{Arrival.isSilentOutside, Verdict{Proof: ProofNeedless}},
	{otherwise[Arrival], Verdict{Proof: ProofAwaited}},
}

// troubleRules find what would keep a running host's disks from moving. Unlike in the other tables, each rule that
// holds counts, and the host is reported for the first whose trouble has lasted.
var troubleRules = table[assessedHost, TroubleKind]{
	{assessedHost.hasDeparted, Departed},
	{assessedHost.canNoLongerLook, Blinded},
	{assessedHost.hasAlwaysBeenTooSlow, Blinded},
	{assessedHost.isContradicted, Contradicted},
	{assessedHost.isSharedWithoutDestination, Unreachable},
	{assessedHost.isLocalWithoutChoice, NotChosen},
	{assessedHost.causesNaming, Blind},
}

// table is an ordered list of rules about facts of the type F.
type table[F, Outcome any] []struct {
	holds   func(F) bool
	outcome Outcome
}

// first returns the outcome of the first rule that holds, or the zero Outcome.
func (t table[F, Outcome]) first(facts F) Outcome {
	for _, rule := range t {
		if rule.holds(facts) {
			return rule.outcome
		}
	}
	var none Outcome
	return none
}

// otherwise is the condition of a table's last rule.
func otherwise[F any](F) bool { return true }
