package cluster

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestAProbeDoesNotDependOnTheNameServer(t *testing.T) {
	type step struct {
		name   string
		delay  time.Duration // of the name server
		ips    []string      // its answer; nil: an error
		want   ProbeResult
		waited time.Duration
	}
	running, old := []string{"fd00::1", "10.0.0.1"}, []string{"10.0.0.9"}
	for name, steps := range map[string][]step{
		"a known name": {
			{"a slow name server is waited for", 5 * time.Second, running, Connectable, 5 * time.Second},
			{"its failure changes nothing", 0, nil, Connectable, 0},
			{"nor does its silence", time.Hour, nil, Connectable, probeTimeout},
			{"a new address counts", 0, old, Unreachable, 0},
		},
		"an unknown name": {
			{"is no sign that the machine is off", time.Hour, nil, NotProbed, lookupTimeout},
			{"is waited for only once", 5 * time.Second, running, NotProbed, probeTimeout},
			{"and the late answer is kept", time.Hour, nil, Connectable, probeTimeout},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var now step
				p := NewPower(time.Now)
				p.dial = func(_ context.Context, address string) error {
					if address != "10.0.0.1:3121" {
						return os.ErrDeadlineExceeded
					}
					return nil
				}
				p.resolver.lookup = func(ctx context.Context, _ string) ([]string, error) {
					mu.Lock()
					s := now
					mu.Unlock()
					select {
					case <-ctx.Done():
					case <-time.After(s.delay):
						if s.ips != nil {
							return s.ips, nil
						}
					}
					return nil, errors.New("no answer")
				}
				for _, s := range steps {
					mu.Lock()
					now = s
					mu.Unlock()
					began := time.Now()
					got, err := p.probe(t.Context(), "compute-1:3121")
					if got != s.want || errors.Is(err, ErrUnresolved) != (got == NotProbed) || time.Since(began) != s.waited {
						t.Errorf("%s: %v, %v after %v", s.name, got, err, time.Since(began))
					}
					time.Sleep(2 * addressTTL)
				}
			})
		})
	}
}
