package disks

import (
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
)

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

// sightRules decide whether a host has an instance's disk. If none holds, that is Unknown.
var sightRules = table[answer, Sight]{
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
	{waitingDisk.IsOverdue, false},
	{waitingDisk.isInGap, true},
	{waitingDisk.haveAllSaidNo, false},
	{otherwise[waitingDisk], true},
}

// timeoutRules decide how long it waits at most. The engine's timers and messages follow them.
var timeoutRules = table[Wait, time.Duration]{
	{otherwise[Wait], answerTimeout},
}

// proofRules decide whether an evacuated instance is proven to run on its old disk. A rule may read a fact that costs a
// query only below the rule that Needs it.
var proofRules = table[Arrival, Verdict]{
	{Arrival.isProvenAndSilent, Verdict{}}, // Nova keeps the files if that host does not answer it either
	{Arrival.isDeleted, Verdict{Proof: ProofWaived}},
	{Arrival.wasMissing, Verdict{}},
	{Arrival.isUnread, Verdict{}},
	{Arrival.isInDeadCell, Verdict{Proof: ProofAwaited}},
	{Arrival.hasNotLeft, Verdict{}}, // its evacuation is open
	{Arrival.hasFreshMark, Verdict{Proof: Proven}},
	{Arrival.isRootDiskUnknown, Verdict{Needs: rules.RootDisk}},
	{Arrival.hasOnlyVolumes, Verdict{Proof: ProofNeedless}},
	{Arrival.isDeclarationUnknown, Verdict{Needs: rules.Aggregates}},
	{Arrival.hasOldMarkThatCounts, Verdict{Proof: Proven}},
	{Arrival.wasGivenUp, Verdict{Proof: ProofNeedless}},
	{Arrival.hasAnswer, Verdict{Proof: ProofMissing}},
	{Arrival.isDeclaredOutside, Verdict{Proof: ProofNeedless}},
	{otherwise[Arrival], Verdict{Proof: ProofAwaited}},
}
