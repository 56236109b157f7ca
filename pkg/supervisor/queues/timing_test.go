package queues

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/supervisor/facts"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, facts.ProbeMaxAge+PurgeTimeout, timing.MinBoot,
		"a host could boot between the probe and the purge, and lose requests to its running nova-compute")
	inequality.Less(t, timing.BrokerDisconnect+lateConfirmationTimeout, confirmationTimeout,
		"a host would stop waiting for a purge that is about to be confirmed")
}
