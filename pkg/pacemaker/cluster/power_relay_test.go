package cluster

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// relayCluster has the attributes that its controllers share.
type relayCluster struct {
	mu             sync.Mutex
	attributes     map[Attribute]map[string]string
	changes, reads atomic.Uint64
}

func (c *relayCluster) values(a Attribute, _ context.Context) (map[string]string, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads.Add(1)
	return maps.Clone(c.attributes[a]), nil
}

func (c *relayCluster) set(a Attribute, _ context.Context, node, value string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attributes[a][node] = value
	return nil
}

// serve starts a controller whose queries get these answers, one after the other.
func (c *relayCluster) serve(t *testing.T, machine string, answers ...PowerStatus) PowerRelay {
	var asked atomic.Int32
	r := PowerRelay{machine, c.values, c.set,
		func(context.Context, string, string) error { c.changes.Add(1); return nil },
		func(context.Context, string) (PowerStatus, error) { return answers[asked.Add(1)-1], nil }}
	go r.Serve(t.Context(), c.changes.Load)
	return r
}

func TestOtherControllersAreAskedOncePerQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := relayCluster{attributes: map[Attribute]map[string]string{queryAttribute: {KeyOf("n1"): "old"}, reportAttribute: {}}}
		asker := c.serve(t, "ctl1")
		c.serve(t, "ctl2", PowerSilent, PowerUnknown, ReportedOn)
		c.serve(t, "ctl3", ReportedOff, PowerSilent, PowerSilent)
		time.Sleep(time.Minute + relayInterval/2) // on the servers' own tick, the scheduler would decide who sees a query
		if c.reads.Load() != 3 {
			t.Errorf("three idle supervisors have polled %d times", c.reads.Load())
		}
		for n, want := range []PowerStatus{ReportedOff, PowerSilent, ReportedOn} {
			ctx, cancel := context.WithTimeout(t.Context(), UsualDeviceTime)
			if got := asker.Ask(ctx, "n1"); got != want {
				t.Errorf("query %d: got %d, want %d", n+1, got, want)
			}
			cancel()
		}
	})
}
