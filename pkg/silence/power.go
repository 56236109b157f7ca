package silence

import (
	"context"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/loop"
	"github.com/nova-evac/nova-evac/pkg/timing"
)

// deviceTime is how long a host's power devices may take to answer. It is the usual timeout of their monitors.
const deviceTime = timing.OperationTimeout

// askPower returns cluster.PowerSilent only if no controller reaches a node's power devices within deviceTime. This one
// retries, because a BMC may be busy, and the others are asked once it has had no answer for queryInterval.
func askPower(ctx context.Context, c Cluster, node string) cluster.PowerStatus {
	ctx, cancel := context.WithTimeout(ctx, deviceTime)
	defer cancel()
	results := make(chan cluster.PowerStatus, 2)
	go func() {
		status := c.Power(ctx, node)
		for status == cluster.PowerSilent && loop.Sleep(ctx, queryInterval) {
			status = c.Power(ctx, node)
		}
		results <- status
	}()
	go func() {
		status := cluster.PowerSilent
		if loop.Sleep(ctx, queryInterval) {
			status = c.PowerElsewhere(ctx, node)
		}
		results <- status
	}()
	if first := <-results; first != cluster.PowerSilent {
		return first
	}
	return <-results
}
