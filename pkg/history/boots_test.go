package history

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

func TestAnErrorBeforeTheOutageCountsUnlessAUserHadStoppedTheInstance(t *testing.T) {
	i := nova.Server{VMState: "error", Updated: firstFencing.Add(-50 * time.Minute)}
	for actions, want := range map[string]bool{"create": true, "create stop start": true, "create stop": false} {
		if got := FailedShortlyBefore(i, actionsOf(actions), fencedTwice()); got != want {
			t.Errorf("after %s: %v", actions, got)
		}
	}
}
