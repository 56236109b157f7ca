package disks

import "time"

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
