package guests

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// busyNova answers each request after a latency.
type busyNova struct {
	Nova
	latency time.Duration
}

func (b busyNova) await(ctx context.Context, requests time.Duration) error {
	answered, cancel := context.WithTimeout(ctx, requests*b.latency)
	defer cancel()
	<-answered.Done()
	return ctx.Err()
}

func (b busyNova) Server(ctx context.Context, id string) (nova.Server, error) {
	value, err := b.Nova.Server(ctx, id)
	return value, cmp.Or(b.await(ctx, 1), err)
}

func (b busyNova) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	value, err := b.Nova.Servers(ctx, host)
	return value, cmp.Or(b.await(ctx, 1), err)
}

func (b busyNova) Actions(ctx context.Context, id string) ([]nova.Action, error) {
	value, err := b.Nova.Actions(ctx, id)
	return value, cmp.Or(b.await(ctx, 1), err)
}

func (b busyNova) Image(ctx context.Context, id string) (nova.Image, error) {
	value, err := b.Nova.Image(ctx, id)
	return value, cmp.Or(b.await(ctx, 1), err)
}

func (b busyNova) EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error) {
	value, err := b.Nova.EvacuateActions(ctx, id, since)
	return value, cmp.Or(b.await(ctx, 1), err)
}

func (b busyNova) LiveMigrations(
	ctx context.Context, host string, servers []nova.Server, died time.Time,
) (map[string]nova.Migration, error) {
	value, err := b.Nova.LiveMigrations(ctx, host, servers, died)
	return value, cmp.Or(b.await(ctx, 2), err)
}

func (b busyNova) Start(ctx context.Context, id string) error {
	if b.await(ctx, 1) != nil {
		return nova.ErrUnknownOutcome
	}
	return b.Nova.Start(ctx, id)
}

func TestASlowNovaOnlyDelaysRestarts(t *testing.T) {
	for latency := 310 * time.Millisecond; latency < 2500*time.Millisecond; latency += 400 * time.Millisecond {
		onSite(t, novasim.Batch{Count: maxPerHost, FromImage: true}, func(s *site) {
			s.watcher.Nova = busyNova{s.watcher.Nova, latency}
			for _, id := range s.ids {
				s.must(s.Crash(id))
			}
			s.watch(60 * roundInterval)
			if n := s.starts.Load(); n != maxPerHost {
				s.Errorf("%d starts at %v for a request", n, latency)
			}
		})
	}
}

func TestGuestsThatStayOffDoNotUseUpAnotherHostsTime(t *testing.T) {
	hosts := []string{"a", "b", "c", "d", "e"}
	onHosts(t, hosts, novasim.Batch{}, func(s *site) {
		s.watcher.Nova = busyNova{s.watcher.Nova, 2100 * time.Millisecond}
		for _, host := range hosts {
			ids, err := s.AddInstances(novasim.Batch{Host: host, Count: 4})
			s.must(err)
			s.hosts[host].Healthy = host == "e"
			for _, id := range ids {
				s.must(s.Crash(id))
			}
		}
		s.watch(30 * roundInterval)
		if n := s.starts.Load(); n != 4 {
			s.Errorf("%d starts", n)
		}
	})
}

// It takes many rounds until Nova is asked about the victim again.
func TestASlowNovaHidesNoVictim(t *testing.T) {
	onSite(t, novasim.Batch{Count: maxPerHost}, func(s *site) {
		s.watcher.Nova = busyNova{s.watcher.Nova, 1500 * time.Millisecond}
		for _, id := range s.ids[1:] {
			s.must(s.Crash(id))
		}
		for n := 0; n < 30 && s.starts.Load() == 0; n++ {
			s.watch(roundInterval)
		}
		s.must(s.Crash(s.ids[0]))
		s.watch(30 * roundInterval)
		if n := s.starts.Load(); n != 1 {
			s.Errorf("%d starts", n)
		}
	})
}
