package gate

import "testing"

// Each step has its condition, for every combination of the facts.
func TestDecide(t *testing.T) {
	for bits := range 1 << 8 {
		is := func(n int) bool { return bits>>n&1 == 1 }
		f := facts{is(0), is(1), is(2), is(3), is(4), is(5), is(6), is(7)}
		isFree, isUnanswered, isStamped := f.isKnown && !f.isHeld, !f.isKnown && !f.wasInterrupted, f.hasStamp && f.trustsStamp
		for want, applies := range map[step]bool{
			hold:            f.isKnown && f.isHeld,
			awaitBootRecord: isFree && f.needsBootRecord,
			openAsReleased:  isFree && !f.needsBootRecord,
			giveUp:          !f.isKnown && f.wasInterrupted,
			openByStamp:     isUnanswered && isStamped,
			openByTimeout:   isUnanswered && !isStamped && f.isUnknownTooLong,
			awaitAnswer:     isUnanswered && !isStamped && !f.isUnknownTooLong,
		} {
			if isOpening := want >= openAsReleased; isOpening && f.lacksMount {
				want = awaitMount
			}
			if got := f.decide(); applies && got != want {
				t.Errorf("%+v: step %d, want %d", f, got, want)
			}
		}
	}
}
