package disks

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

// sightRules decide whether a host has an instance's disk. If none holds, that is Unknown.
var sightRules = table[answer, Sight]{
	{answer.isSilentAndDeclared, Declared},
	{answer.isSilent, Unknown},
	{answer.lacksDisk, No},
	{answer.hasFreshMark, Yes},
	{answer.isFromOtherStorage, Unknown}, // no declaration makes that disk the source's
	{answer.isUnderDeclaration, Yes},
}
