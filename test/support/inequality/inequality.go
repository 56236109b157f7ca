// Package inequality tests the relations between durations on which safety depends.
package inequality

import (
	"testing"
	"time"
)

// Less fails the test unless shorter is less than longer. otherwise describes the harm if it is not.
func Less(t *testing.T, shorter, longer time.Duration, otherwise string) {
	t.Helper()
	if shorter >= longer {
		t.Errorf("%v is not less than %v: %s", shorter, longer, otherwise)
	}
}
