package supervisor

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/tools"
	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, probeInterval+disconnectTime+refenceMin, timing.MinBoot,
		"a host that is powered on early would start its guests before it can be fenced again")
	inequality.Less(t, 2*tools.Timeout, stuckAfter,
		"Pacemaker would restart a supervisor that only waits for its tools")
	inequality.Less(t, beatTick, stuckAfter,
		"Pacemaker would restart an idle supervisor")
	inequality.Less(t, 2*facts.WatchInterval, loop.MaxTurnGap,
		"after one slow poll, the turn of a later supervisor would start over")
}
