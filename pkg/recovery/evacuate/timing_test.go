package evacuate

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, giveUpAfter, maxObstacleWait,
		"an instance that could start on its own host would be rebuilt into an outage of Neutron")
	inequality.Less(t, alertAfter, giveUpAfter,
		"an instance would be given up before an operator is told")
	inequality.Less(t, drainTimeout, timing.OperationTimeout,
		"the stop of the resource would time out, and Pacemaker would fence the controller")
}
