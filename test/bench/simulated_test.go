package main

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/util/timing"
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
	policy                  settings.Policy
	// fromImage is true if the instances have no volumes.
	fromImage bool
	slow      novasim.SlowServices
}

// outcome is the result of its evacuation.
type outcome struct {
	// took is the time until the last guest has started.
	took time.Duration
	// down counts the instances that do not run in the end, and failed the rebuilds that have failed.
	down, failed int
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
			GuestBootTime: h.boot, Slow: h.slow,
			Instances: []novasim.Batch{{Host: novaHost, Count: h.instances, FromImage: h.fromImage}}})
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
		time.Sleep(timing.VIFPluggingTimeout + 2*h.rebuild) // the plain loop waits for nothing
		o = meter.take()
		r := cloud.Report()
		o.down = h.instances - r.Evacuated
		for _, instance := range cloud.State().Instances {
			o.took, o.failed = max(o.took, instance.Up.Sub(began)), o.failed+instance.Accepted
		}
		o.failed -= r.Evacuated
		canTimeOut := h.slow.VolumeLock+h.slow.Wiring > 0
		if len(r.Breaches) > 0 || o.down+o.failed > 0 && !canTimeOut {
			t.Fatalf("got %+v, want %d instances evacuated once", r, h.instances)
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
		c.host.destinations, c.host.policy = 3, settings.DefaultPolicy
		loop, ours := c.host.empty(t, senders.plainLoop), c.host.empty(t, senders.novaEvac)
		added := 100 * (ours.work - loop.work) / (100*float64(c.host.instances) + loop.work)
		t.Logf("%s: %.1f%% more work than with a plain loop, for %s", name, added, countByKind(ours.requests))
		if added > c.percent || len(ours.requests) > c.requests {
			t.Errorf("%s: got %.1f%% and %d requests, want at most %.0f%% and %d", name, added, len(ours.requests),
				c.percent, c.requests)
		}
	}
}
