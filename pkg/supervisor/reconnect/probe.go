package reconnect

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
)

// probeState is what a probe has found so far.
type probeState int32

const (
	connecting probeState = iota
	// unanswered: the host's kernel has accepted the connection and keeps it alive. pacemaker-remoted has not read it.
	unanswered
	answered
	// unreachable: the host refuses the connection, or is silent.
	unreachable
)

// probe is one question to a host's pacemaker-remoted.
type probe interface {
	state() probeState
	age() time.Duration
	stop()
}

type tcpProbe struct {
	began  time.Time
	cancel context.CancelFunc
	found  atomic.Int32
}

// startProbe runs cluster.ProbeDaemon in the background.
func startProbe(ctx context.Context, names cluster.AddressResolver, address string) probe {
	ctx, cancel := context.WithCancel(ctx)
	p := &tcpProbe{began: time.Now(), cancel: cancel}
	go func() {
		state := unreachable
		if cluster.ProbeDaemon(ctx, names, address, func() { p.found.Store(int32(unanswered)) }) == cluster.Connectable {
			state = answered
		}
		p.found.Store(int32(state))
	}()
	return p
}

func (p *tcpProbe) state() probeState  { return probeState(p.found.Load()) }
func (p *tcpProbe) age() time.Duration { return time.Since(p.began) }
func (p *tcpProbe) stop()              { p.cancel() }
