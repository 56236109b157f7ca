package lifecycle

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, timing.RPCResponseTimeout, migrationTimeout,
		"a host would start while Nova can still move an instance to it")
	inequality.Less(t, powerOnTimeout, timing.MaxBoot,
		"a host whose power-on was lost would be fenced before it is powered on again")
	inequality.Less(t, 2*timing.ReportInterval, ComputeStartTime,
		"forced_down would be cleared for a nova-compute that is only starting")
}
