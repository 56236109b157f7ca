package history

import (
	"testing"

	"github.com/nova-evac/nova-evac/pkg/util/timing"
	"github.com/nova-evac/nova-evac/test/support/inequality"
)

func TestTiming(t *testing.T) {
	inequality.Less(t, timing.BrokerDisconnect, redeliveryTimeout,
		"a retry would start while RabbitMQ can still redeliver the first request: split brain")
	inequality.Less(t, redeliveryTimeout, timing.MaxBoot,
		"powering a destination on would shorten the wait for its queued request")
	inequality.Less(t, redeliveryTimeout, MinOverdue,
		"a request that is merely queued would count as overdue")
	inequality.Less(t, minRebootTime, timing.MinBoot,
		"a request that a rebooted host has begun would count as begun before its fencing")
	inequality.Less(t, keptOffTimeout, timing.MinBoot,
		"a destination could boot within the wait that assumes that it is off")
	inequality.Less(t, timing.ReportInterval, aliveSpan,
		"one late heartbeat of a dead host would prove it alive")
	inequality.Less(t, 2*timing.ReportInterval, HeartbeatTimeout,
		"one lost heartbeat would make a running nova-compute count as silent")
	inequality.Less(t, HeartbeatTimeout, WriteStallTimeout,
		"a cloud with rare heartbeats would count as a stalled database")
}
