package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cib"
)

// This file asks a node's power devices side by side, for a caller that has a deadline.

const (
	// nextDeviceDelay is how long the first device has before the others are asked too. Many PDUs allow only one session.
	nextDeviceDelay = 3 * time.Second
	// reviewInterval is how often the answers are reviewed while only slow devices can still give one.
	reviewInterval = time.Second
)

// AskPower is like Recovery.PowerStatus, for a configuration that has been read. A dead BMC must not use up the time in
// which a PDU could answer. So after UsualDeviceTime, any level's answer takes the place of a device that is still asked.
func AskPower(ctx context.Context, c cib.Config, node string) PowerStatus {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return firstPowerStatus(c, node, func(device cib.Primitive) PowerStatus { return AskDevice(ctx, c, device, node) })
}

// askPowerNow is AskPower for the present configuration.
func askPowerNow(ctx context.Context, node string) (PowerStatus, error) {
	c, err := ReadWithAgents(ctx)
	if err != nil {
		return PowerUnknown, err
	}
	return AskPower(ctx, c, node), nil
}

// deviceQuery is one query of a device. status is valid once done is closed.
type deviceQuery struct {
	start  func()
	done   chan struct{}
	status PowerStatus
}

func firstPowerStatus(c cib.Config, node string, ask func(cib.Primitive) PowerStatus) PowerStatus {
	queries := map[string]*deviceQuery{}
	devices, _ := c.PowerDevices(node)
	for n, device := range devices {
		q := &deviceQuery{done: make(chan struct{})}
		q.start = sync.OnceFunc(func() {
			go func() {
				q.status = ask(device)
				close(q.done)
			}()
		})
		queries[device.ID] = q
		if n > 0 {
			defer time.AfterFunc(nextDeviceDelay, q.start).Stop()
		}
	}
	for reviewAt := time.Now().Add(UsualDeviceTime); ; reviewAt = time.Now().Add(reviewInterval) {
		isPending := false
		status := powerStatus(c, node, func(device cib.Primitive) PowerStatus {
			status, hasEnded := queries[device.ID].await(reviewAt)
			isPending = isPending || !hasEnded
			return status
		})
		if status != PowerSilent || !isPending {
			return status
		}
	}
}

// await returns the device's answer, or PowerSilent if the query has not ended by a time.
func (q *deviceQuery) await(until time.Time) (status PowerStatus, hasEnded bool) {
	q.start()
	select {
	case <-q.done:
	case <-time.After(time.Until(until)):
	}
	select { // both may have been ready
	case <-q.done:
		return q.status, true
	default:
		return PowerSilent, false
	}
}
