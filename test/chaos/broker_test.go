package chaos

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/test/novasim"
)

// ---- the supervisors' access to the broker

// DeleteQueues deletes a host's RPC queues. A deletion that is on its way takes effect even if the process dies.
func (p *process) DeleteQueues(ctx context.Context, host, known string) (string, error) {
	w := p.w
	id := w.nthMoment(p.id + " broker " + host)
	if err := p.awaitRunnable(); err != nil {
		return "", err
	}
	w.pause(id, 5*time.Millisecond, 100*time.Millisecond)
	if w.guards.noDeletion {
		return novasim.BrokerID, nil
	}
	broker, err := w.cloud.DeleteQueues(ctx, host, known)
	w.pause("back "+id, time.Millisecond, 30*time.Millisecond)
	if dead := p.awaitRunnable(); dead != nil {
		return "", dead
	}
	w.log("%s deletes the queues of %s: %v", p.id, host, err)
	return broker, err
}

// brokerFails makes the broker unreachable for the supervisors, or has it hang: for minutes, or until long after the
// other faults have ended.
func (w *world) brokerFails(some injector) {
	if !w.config.broker {
		return
	}
	some("broker fails", 0.3, 1, 1, func(about string) {
		access, longest := novasim.BrokerUnreachable, 3*time.Minute
		if w.chance("hangs "+about) < 0.5 {
			access = novasim.BrokerHanging
		}
		if w.chance("long "+about) < 0.3 {
			longest = 30 * time.Minute
		}
		w.count("the broker fails for the supervisors")
		w.log("the broker fails for the supervisors")
		w.cloud.SetBrokerAccess(access)
		w.boots.Go(func() {
			w.pause(about, 10*time.Second, longest)
			w.log("the broker works again")
			w.cloud.SetBrokerAccess(novasim.BrokerReachable)
		})
	})
}
