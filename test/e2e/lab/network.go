package lab

import (
	"context"

	"golang.org/x/sys/unix"
)

// CutOff drops all traffic of the nodes, except that with the BMCs. Only with real guests does that include nova-compute's.
func (l *Lab) CutOff(ctx context.Context, nodes ...string) error { return l.network(ctx, "cut", nodes) }

// CutOffManagement is like CutOff, but the nodes still reach Ceph.
func (l *Lab) CutOffManagement(ctx context.Context, nodes ...string) error {
	return l.network(ctx, "cut-management", nodes)
}

// Reject has a firewall on the nodes reject the port of pacemaker_remote.
func (l *Lab) Reject(ctx context.Context, nodes ...string) error {
	return l.network(ctx, "reject", nodes)
}

// LoseBMCs drops the answers of all BMCs to the nodes.
func (l *Lab) LoseBMCs(ctx context.Context, nodes ...string) error {
	return l.network(ctx, "lose-bmcs", nodes)
}

// Reconnect ends what the methods above have begun. It fails for a node that is powered off.
func (l *Lab) Reconnect(ctx context.Context, nodes ...string) error {
	return l.network(ctx, "mend", nodes)
}

func (l *Lab) network(ctx context.Context, action string, nodes []string) error {
	_, err := l.run(ctx, shortTimeout, unix.SIGTERM, "network.sh", append([]string{action}, nodes...)...)
	return err
}
