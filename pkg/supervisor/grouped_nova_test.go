package supervisor

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// stampingNova lists one service, whose heartbeat is the time of the request.
type stampingNova struct{ Nova }

func (stampingNova) Services(context.Context) ([]nova.Service, error) {
	return []nova.Service{{Updated: time.Now()}}, nil
}

func TestGroupedPollsShareListsThatFollowTheirCalls(t *testing.T) {
	for _, c := range []struct {
		spacing  time.Duration
		requests int
	}{{0, 40}, {2 * time.Second, 2}} {
		synctest.Test(t, func(t *testing.T) {
			cloud := &groupedNova{Nova: stampingNova{}, spacing: func() time.Duration { return c.spacing }, now: time.Now}
			var polls sync.WaitGroup
			listed := make([]time.Time, 40)
			for n := range listed {
				polls.Go(func() {
					time.Sleep(time.Duration(n) * 100 * time.Millisecond)
					called := time.Now()
					services, _ := cloud.Services(t.Context())
					if listed[n] = services[0].Updated; listed[n].Before(called) || listed[n].Sub(called) > c.spacing {
						t.Errorf("a call at %v got a list of %v", called, listed[n])
					}
				})
			}
			polls.Wait()
			if got := len(slices.CompactFunc(listed, time.Time.Equal)); got != c.requests {
				t.Errorf("spacing %v: lists at %d moments", c.spacing, got)
			}
		})
	}
}

// emptyNova lists no service.
type emptyNova struct{ Nova }

func (emptyNova) Services(context.Context) ([]nova.Service, error) { return nil, nil }

func TestOnlyManyClaimsShareTheirFirstLists(t *testing.T) {
	for spacing, wantShared := range map[time.Duration]bool{0: false, 2 * time.Second: true} {
		synctest.Test(t, func(t *testing.T) {
			cloud := &groupedNova{Nova: stampingNova{}, first: emptyNova{}, now: time.Now,
				spacing: func() time.Duration { return spacing }}
			called := time.Now()
			services, _ := cloud.Services(t.Context())
			if isShared := services != nil; isShared != wantShared || time.Since(called) > 0 {
				t.Errorf("spacing %v: shared is %v, after %v", spacing, isShared, time.Since(called))
			}
		})
	}
}

func TestOnlyManyClaimsSlowPollsAndWritesDown(t *testing.T) {
	for _, c := range []struct {
		claims  int
		spacing time.Duration
		writes  bool // after progressInterval, to a file
	}{{1, 0, true}, {20, 0, true}, {21, 10 * time.Millisecond, false}, {200, 1800 * time.Millisecond, false}} {
		now := time.Now()
		s := &Supervisor{Now: func() time.Time { return now }}
		s.claims.byHost = map[string]*claim{}
		for n := range c.claims {
			s.claims.byHost[string(rune('a'+n))] = nil
		}
		spacing, writes := s.claims.listSpacing(), onFile{s}.takeWriteTurn(now.Add(-progressInterval))
		if spacing != c.spacing || writes != c.writes {
			t.Errorf("%d claims: lists %v apart, may write: %v", c.claims, spacing, writes)
		}
	}
}
