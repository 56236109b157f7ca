package hangs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/openstack/instancemonitor"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/test/novasim"
)

var hung = instancemonitor.Pulse{HasAnswered: true, IsHung: true, Progress: "1/100/5"}

// site is a Watcher with the host a, whose guests are vm-0 to vm-5. A test changes it only between calls of watch.
type site struct {
	watcher *Watcher
	domains map[string]instancemonitor.Domain
	pulses  map[string]instancemonitor.Pulse

	mu      sync.Mutex
	servers map[string]nova.Server
	novaErr error
	// novaDelay is how long each query takes.
	novaDelay time.Duration
	queries   int
	// requests are the IDs of each PulseRequest.
	requests [][]string
}

func onSite(t *testing.T, text string, test func(t *testing.T, s *site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{domains: map[string]instancemonitor.Domain{}, pulses: map[string]instancemonitor.Pulse{},
			servers: map[string]nova.Server{}}
		for n := range 6 {
			id := fmt.Sprint("vm-", n)
			s.domains[id] = instancemonitor.Domain{ID: id, State: instancemonitor.Running}
			s.servers[id] = nova.Server{ID: id, Name: id, Host: "a", Image: fmt.Sprint("image-", n%2)}
		}
		hangs, err := rules.ParseHangs(text)
		if err != nil {
			t.Fatal(err)
		}
		quiet := logrus.New()
		quiet.SetOutput(io.Discard)
		s.watcher = New(Options{Rules: hangs, Nova: s, Now: time.Now, Log: logrus.NewEntry(quiet),
			Monitors: &novasim.Monitors{OnSample: s.sample}})
		go s.watcher.Run(t.Context())
		time.Sleep(time.Second) // the reports come between the Watcher's rounds
		test(t, s)
	})
}

// watch observes the host for a time, and returns its last findings.
func (s *site) watch(duration time.Duration) (f Findings) {
	for range duration / instancemonitor.PulseInterval {
		report := Report{nova.Service{Host: "a"}, maps.Clone(s.domains), maps.Clone(s.pulses)}
		f = s.watcher.Observe([]Report{report})["a"]
		time.Sleep(instancemonitor.PulseInterval)
		synctest.Wait()
	}
	return f
}

func (s *site) edit(id string, change func(*nova.Server)) {
	server := s.servers[id]
	change(&server)
	s.servers[id] = server
}

func (s *site) sample(_ context.Context, _ string, r instancemonitor.PulseRequest) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, r.Instances)
	return nil
}

func (s *site) query(ctx context.Context) (map[string]nova.Server, error) {
	s.mu.Lock()
	s.queries++
	servers, err, delay := maps.Clone(s.servers), s.novaErr, s.novaDelay
	s.mu.Unlock()
	select {
	case <-ctx.Done():
	case <-time.After(delay):
	}
	return servers, err
}

func (s *site) Server(ctx context.Context, id string) (nova.Server, error) {
	servers, err := s.query(ctx)
	if err == nil && servers[id].ID == "" {
		err = nova.ErrNotFound
	}
	return servers[id], err
}

func (s *site) Servers(ctx context.Context, host string) ([]nova.Server, error) {
	servers, err := s.query(ctx)
	maps.DeleteFunc(servers, func(_ string, server nova.Server) bool { return server.Host != host })
	return slices.Collect(maps.Values(servers)), err
}

func (s *site) Aggregates(ctx context.Context) ([]nova.Aggregate, error) {
	_, err := s.query(ctx)
	return []nova.Aggregate{{Name: "gold", Hosts: []string{"a"}}}, err
}

func (s *site) Image(ctx context.Context, id string) (nova.Image, error) {
	_, err := s.query(ctx)
	if id == "unreadable" {
		err = errors.New("forbidden")
	}
	return nova.Image{Tags: []string{id}}, err
}

func TestWatcherHasOnlyTheSelectedGuestsSampled(t *testing.T) {
	for _, c := range []struct {
		name, rules string
		prepare     func(*site)
		// want is the last request, and queries their number in five minutes.
		want    string
		queries int
	}{
		{"no rules", "", func(*site) {}, "", 0},
		{"rules that watch nothing", "leave all", func(*site) {}, "", 0},
		{"a monitor of 0.9.0", "watch all", func(s *site) { s.pulses = nil }, "", 0},
		{"no match", "watch tag:ha", func(*site) {}, "", 1},
		{"by name", "leave name:vm-[0-3], watch all", func(*site) {}, "[vm-4 vm-5]", 1},
		{"by aggregate and image", "leave image:image-0, watch aggregate:gold", func(*site) {}, "[vm-1 vm-3 vm-5]", 4},
		{"an unreadable image", "watch image:image-0", func(s *site) {
			s.edit("vm-0", func(server *nova.Server) { server.Image = "unreadable" })
		}, "[vm-2 vm-4]", 4 + 4*2},
		{"a paused guest", "watch name:vm-[01]", func(s *site) {
			s.domains["vm-0"] = instancemonitor.Domain{ID: "vm-0", State: instancemonitor.Paused}
		}, "[vm-1]", 1},
		{"a domain that is no instance", "watch name:vm-[01]", func(s *site) { delete(s.servers, "vm-0") }, "[vm-1]", 2},
		{"a second guest", "watch name:vm-[01]", func(s *site) {
			s.edit("vm-0", func(server *nova.Server) { server.Host = "b" })
		}, "[vm-1]", 2 + 4},
		{"a Nova that fails", "watch all", func(s *site) { s.novaErr = errors.New("no route") }, "", 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			onSite(t, c.rules, func(t *testing.T, s *site) {
				c.prepare(s)
				s.watch(5 * time.Minute)
				got := ""
				if len(s.requests) > 0 {
					got = fmt.Sprint(s.requests[len(s.requests)-1])
				}
				if got != c.want || s.queries != c.queries {
					t.Errorf("got the request %q and %d queries, want %q and %d", got, s.queries, c.want, c.queries)
				}
			})
		})
	}
}

func TestWatcherKeepsAHangUntilSomethingEndsIt(t *testing.T) {
	const id = "vm-0"
	for _, c := range []struct {
		name    string
		happen  func(*site)
		isEnded bool
	}{
		{"nothing", func(*site) {}, false},
		{"a silent monitor", func(s *site) { s.pulses = nil }, false},
		{"a restarted monitor", func(s *site) { s.pulses[id] = instancemonitor.Pulse{Progress: hung.Progress} }, false},
		{"a missed sample", func(s *site) { s.pulses[id] = instancemonitor.Pulse{} }, false},
		{"a Nova that fails", func(s *site) { s.novaErr = errors.New("no route") }, false},
		{"a cell that is down", func(s *site) { s.servers[id] = nova.Server{ID: id, Partial: true} }, false},
		{"progress", func(s *site) { s.pulses[id] = instancemonitor.Pulse{Progress: "2/0/0"} }, true},
		{"a stop", func(s *site) { s.domains[id] = instancemonitor.Domain{ID: id, State: instancemonitor.ShutOff} }, true},
		{"a tag", func(s *site) { s.edit(id, func(server *nova.Server) { server.Tags = []string{"halted"} }) }, true},
		{"an evacuation", func(s *site) { s.edit(id, func(server *nova.Server) { server.Host = "b" }) }, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			onSite(t, "leave name:vm-1, leave tag:halted, watch all", func(t *testing.T, s *site) {
				s.watch(time.Minute)
				s.pulses[id], s.pulses["vm-1"] = hung, hung
				first := s.watch(instancemonitor.PulseInterval).Hangs
				if len(first) != 1 || first[0].Server.ID != id || !first[0].IsNew {
					t.Fatalf("got %+v, want a new hang of %s", first, id)
				}
				c.happen(s)
				got := s.watch(80 * time.Second).Hangs
				isSame := len(got) == 1 && got[0].Since.Equal(first[0].Since) && !got[0].IsNew
				if isSame == c.isEnded || c.isEnded && len(got) > 0 {
					t.Errorf("got %+v, want it to have ended: %t", got, c.isEnded)
				}
			})
		})
	}
}

func TestWatcherNoticesANewTagWithinTenMinutes(t *testing.T) {
	onSite(t, "watch tag:ha", func(t *testing.T, s *site) {
		s.watch(instancemonitor.PulseInterval)
		s.edit("vm-2", func(server *nova.Server) { server.Tags = []string{"ha"} })
		s.watch(10*time.Minute + instancemonitor.PulseInterval)
		if len(s.requests) == 0 || s.queries != 2 {
			t.Errorf("%d requests after %d queries, want some after 2", len(s.requests), s.queries)
		}
	})
}

func TestWatcherAsksTheMonitorsWhileNovaHangs(t *testing.T) {
	onSite(t, "watch all", func(t *testing.T, s *site) {
		s.watch(time.Minute)
		s.novaDelay, s.requests = time.Hour, nil
		if s.watch(20 * time.Minute); len(s.requests) != 120 {
			t.Errorf("requests in 20 minutes: got %d, want 120", len(s.requests))
		}
	})
}

func TestWatcherSettlesOnceEachGuestCanHaveAPulse(t *testing.T) {
	onSite(t, "watch all", func(t *testing.T, s *site) {
		s.novaErr = errors.New("no route")
		s.watch(time.Minute)
		s.novaErr = nil
		if s.watch(settleTime); s.watcher.IsSettled() {
			t.Error("it is settled before the pulses")
		}
		if s.watch(instancemonitor.PulseInterval); !s.watcher.IsSettled() {
			t.Error("it is not settled")
		}
	})
}
