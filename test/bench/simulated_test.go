package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// The work of a request on the real Nova, in percent of one instance's evacuation. `make bench PARTS=large-nova`
// measures them. listedServerPrice is above its measure, because it also stands for the instance's entries in the lists
// of migrations and of its hypervisor.
const (
	listPrice         = 3.5
	listedServerPrice = 0.9
	serverPrice       = 5.6
	diagnosticsPrice  = 5.0
)

// failedHost is novaHost on the simulated cloud.
type failedHost struct {
	instances, destinations int
	rebuild, boot           time.Duration
	policy                  evacuate.Policy
}

// outcome is the result of its evacuation.
type outcome struct {
	// took is the time until the last guest has started.
	took time.Duration
	// requests are those to Nova, except the evacuations themselves, and work is the sum of their prices.
	requests []string
	work     float64
}

// meteredAPI notes the requests in an outcome.
type meteredAPI struct {
	http.Handler
	mu sync.Mutex
	outcome
}

func (m *meteredAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	response := httptest.NewRecorder()
	m.Handler.ServeHTTP(response, r)
	isNovas, isEvacuation := strings.HasPrefix(r.URL.Path, "/v2.1/"), strings.HasSuffix(r.URL.Path, "/action")
	if isNovas && !isEvacuation {
		m.mu.Lock()
		m.requests = append(m.requests, r.Method+" "+r.URL.Path)
		m.work += price(r.URL.Path, response.Body.Bytes())
		m.mu.Unlock()
	}
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w) // the client may have cancelled the request
}

// take returns what was noted since its last call.
func (m *meteredAPI) take() outcome {
	m.mu.Lock()
	defer m.mu.Unlock()
	noted := m.outcome
	m.outcome = outcome{}
	return noted
}

func price(path string, response []byte) float64 {
	switch {
	case strings.HasSuffix(path, "/diagnostics"):
		return diagnosticsPrice
	case path == "/v2.1/servers", path == "/v2.1/servers/detail":
		return listPrice + listedServerPrice*float64(bytes.Count(response, []byte(`"name":"vm`)))
	case strings.HasPrefix(path, "/v2.1/servers/"):
		return serverPrice
	}
	return listPrice
}

// empty has the host emptied under a simulated clock, by one of the senders of the real Nova's benchmarks.
func (h failedHost) empty(t *testing.T, send func(senders, context.Context, record.NovaMarker) error) (o outcome) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		cloud := novasim.New(novasim.Config{Hosts: destinationNames(h.destinations), RebuildTime: h.rebuild,
			GuestBootTime: h.boot, Instances: []novasim.Batch{{Host: novaHost, Count: h.instances}}})
		meter, network := &meteredAPI{Handler: api.New(cloud, api.Config{Latency: 100 * time.Millisecond})}, api.NewPipe()
		server := &http.Server{Handler: meter}
		go func() { _ = server.Serve(network) }()
		defer server.Close()
		client, err := nova.Connect(nova.Options{AuthURL: "http://127.0.0.1:5000/v3", Username: "admin", Password: "secret",
			ProjectName: "admin", Dial: network.Dial})
		must(err)
		s := senders{client, h.policy}
		must(cloud.ChangeHost(novaHost, novasim.HostChange{Power: "off"}))
		claim, err := s.forceDown(t.Context())
		must(err)

		meter.take()
		began := time.Now()
		must(send(s, t.Context(), claim))
		time.Sleep(2 * h.rebuild) // the plain loop waits for nothing
		o = meter.take()
		if r := cloud.Report(); r.Evacuated != h.instances || r.MostAccepted != 1 || len(r.Breaches) > 0 {
			t.Fatalf("got %+v, want %d instances evacuated once", r, h.instances)
		}
		for _, instance := range cloud.State().Instances {
			o.took = max(o.took, instance.Up.Sub(began))
		}
	})
	return o
}

func TestNovasAddedWorkStaysWithinItsGoals(t *testing.T) {
	for name, c := range map[string]struct {
		host     failedHost
		requests int
		percent  float64
	}{
		"the benchmark's host": {failedHost{instances: novaServers, rebuild: novaSpawn}, 90, 12},
		"a small host":         {failedHost{instances: 16, rebuild: largeRebuild, boot: 20 * time.Second}, 140, 50},
	} {
		c.host.destinations, c.host.policy = 3, evacuate.DefaultPolicy
		loop, ours := c.host.empty(t, senders.plainLoop), c.host.empty(t, senders.novaEvac)
		added := 100 * (ours.work - loop.work) / (100*float64(c.host.instances) + loop.work)
		t.Logf("%s: %.1f%% more work than with a plain loop, for %s", name, added, countByKind(ours.requests))
		if added > c.percent || len(ours.requests) > c.requests {
			t.Errorf("%s: got %.1f%% and %d requests, want at most %.0f%% and %d", name, added, len(ours.requests),
				c.percent, c.requests)
		}
	}
}

// largeHostOnNovasim reads this test's log.
func TestALargeHostIsBackAboutAsFastAsWithAPlainLoop(t *testing.T) {
	narrow := evacuate.DefaultPolicy
	narrow.MaxInFlight = 16
	for _, c := range []struct {
		destinations int
		// With few destinations, max_per_destination keeps the wave narrower than the loop's. 0 is no goal.
		ofLoop, ofNarrow float64
	}{{2, 0, 0.8}, {5, 0, 0.35}, {10, 1.2, 0.2}} {
		host := failedHost{instances: 100, destinations: c.destinations, rebuild: largeRebuild, policy: narrow}
		loop, sixteen := host.empty(t, senders.plainLoop).took, host.empty(t, senders.engineAlone).took
		host.policy = evacuate.DefaultPolicy
		ours := host.empty(t, senders.engineAlone).took

		goal := fmt.Sprintf("%g × 16 at a time", c.ofNarrow)
		if c.ofLoop > 0 {
			goal = fmt.Sprintf("%g × the loop; %s", c.ofLoop, goal)
		}
		what := fmt.Sprintf("%d instances, %d destinations: until the last guest starts", host.instances, c.destinations)
		measured := fmt.Sprintf("%s; %.2f × the %.0f s of 16 at a time", compareTimes(ours, loop),
			ours.Seconds()/sixteen.Seconds(), sixteen.Seconds())
		t.Log(rowPrefix + what + "\t" + measured + "\t" + goal)
		lagsLoop := c.ofLoop > 0 && ours.Seconds() > c.ofLoop*loop.Seconds()
		if lagsLoop || ours.Seconds() > c.ofNarrow*sixteen.Seconds() {
			t.Errorf("%s: got %s, want at most %s", what, measured, goal)
		}
	}
}
