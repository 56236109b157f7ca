package rehearsal

import (
	"testing"
	"testing/synctest"
)

// withSimulatedClock runs do, and every goroutine that it starts, under a clock that jumps to the next timer. It
// returns when all of them have ended. do must not block on I/O.
//
// Go offers this clock only to tests, but does not use the testing.T. TestItWorksOutsideOfTests checks that.
func withSimulatedClock(do func()) {
	synctest.Test(new(testing.T), func(*testing.T) { do() })
}
