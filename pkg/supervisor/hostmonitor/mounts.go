package hostmonitor

import (
	"context"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/lifecycle"
)

// This file explains a nova-compute that is down because its gate waits for a mount. That changes no condition.

// readMounts notes the mounts for which gates wait. If the cluster does not tell, the last answer stays.
func (m *Monitor) readMounts(ctx context.Context, hosts []host) {
	var awaited map[string]string
	if slices.ContainsFunc(hosts, host.mayWaitAtGate) {
		var err error
		if awaited, err = m.Attribute(ctx, string(cluster.MountAttribute)); err != nil {
			return
		}
	}
	for _, h := range hosts {
		h.awaitedMount = awaited[h.name]
	}
}

func (h host) mayWaitAtGate() bool { return h.isConnected() && h.isDownInNova() }

// isExplainedByMount reports whether the host's gate has told why it is in the condition c.
func (h host) isExplainedByMount(c condition) bool {
	return h.awaitedMount != "" && (c == computeDown || c == computeDownAfterBoot)
}

// mountMessage takes the place of a condition's own message.
func (h host) mountMessage(own record.Message) record.Message {
	m := lifecycle.MountIsMissing(h.novaName(), h.awaitedMount)
	m.Reason = own.Reason
	return m
}
