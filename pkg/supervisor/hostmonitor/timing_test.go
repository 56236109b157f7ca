package hostmonitor

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, timing.ServiceDownTime+watchInterval, gracePeriod,
		"a host would be named before Nova can show it as down")
	inequality.Less(t, 2*timing.ReportInterval, missedBeats,
		"one lost heartbeat would have a healthy host probed")
	inequality.Less(t, gracePeriod, goneTimeout,
		"a host would be fenced before an operator was told that it is gone")
}
