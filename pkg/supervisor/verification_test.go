package supervisor

import (
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/verify"
)

func TestAHostIsPolledWhileItsResultsCanChange(t *testing.T) {
	for _, c := range []struct {
		name   string
		host   verifiedHost
		result verify.State
		want   time.Duration
	}{
		{"an owner evacuates it", verifiedHost{active: true, unfinished: true}, verify.Working, verify.PollInterval},
		{"its phase has changed", verifiedHost{stage: evacuationStage{phase: evacuated}}, verify.Working, verify.PollInterval},
		{"an instance is starting", verifiedHost{}, verify.Starting, verify.PollInterval},
		{"an instance is faulty", verifiedHost{}, verify.NeedsLook, verify.RecheckInterval},
		{"it is held, and an earlier owner's rebuilds may end", verifiedHost{unfinished: true}, verify.Working, verify.RecheckInterval},
		{"it is evacuated, and its instances work", verifiedHost{}, verify.Working, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			results := verify.Verification{Results: []verify.Result{{State: c.result}}}
			if got := c.host.pollInterval(results); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
