// Package metrics exports the state of a supervisor to Prometheus.
package metrics

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status/event"
)

// Metrics holds the counters and histograms of one supervisor. It is safe for concurrent use. No decision depends
// on it.
type Metrics struct {
	registry *prometheus.Registry
	events   *prometheus.CounterVec
	rebuilds prometheus.Histogram
	hosts    prometheus.Histogram
	writes   *prometheus.CounterVec
	requests *prometheus.HistogramVec

	isServed     atomic.Bool
	testAlertEnd atomic.Pointer[time.Time]
}

// New returns metrics with all counters at 0. version is the label of nova_evac_build_info.
func New(version string) *Metrics {
	m := &Metrics{
		registry: prometheus.NewRegistry(),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "nova_evac_events_total",
			Help: "State changes of hosts and instances that this supervisor has observed: " +
				"fenced, detected, claimed, released, taken_over, held, resumed, evacuated, returning, " +
				"gone, unfenced, unprotected; sent, failed, doubtful, skipped, left; " +
				"started, working, needs_look, not_verified, exempt; guest_crashed, guest_restarted, guest_hung."},
			[]string{"event"}),
		rebuilds: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "nova_evac_instance_seconds",
			Help: "Time from an instance's evacuation request until Nova shows it on another host, " +
				"if this supervisor observed both.",
			Buckets: []float64{1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600}}),
		hosts: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "nova_evac_host_seconds",
			Help:    "Time from a host's fencing record until its evacuation finished, if this supervisor observed both.",
			Buckets: []float64{10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200}}),
		writes: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "nova_evac_record_writes_total",
			Help: "Record writes by this supervisor, by outcome: done, conflict (another writer was first), failed."},
			[]string{"outcome"}),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "nova_evac_api_request_seconds",
			Help:    "Requests to OpenStack, by method and HTTP status code; 0 means no response.",
			Buckets: []float64{.01, .03, .1, .3, 1, 3, 10, 30, 75}}, []string{"method", "code"}),
	}
	build := prometheus.NewGauge(prometheus.GaugeOpts{
		Name:        "nova_evac_build_info",
		Help:        "Always 1; the label has the version.",
		ConstLabels: prometheus.Labels{"version": version},
	})
	build.Set(1)
	for _, name := range countedEvents {
		m.events.WithLabelValues(string(name))
	}
	for _, outcome := range []string{"done", "conflict", "failed"} {
		m.writes.WithLabelValues(outcome)
	}
	m.registry.MustRegister(m.events, m.rebuilds, m.hosts, m.writes, m.requests, build, m.testAlertGauge(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// countedEvents have a counter each, which stands at 0 before the first event.
var countedEvents = []event.Name{
	event.Fenced, event.Detected, event.Claimed, event.Released, event.TakenOver, event.Held, event.Resumed,
	event.Evacuated, event.Returning, event.RecordDeleted, event.Unfenced, event.Unprotected,
	event.Sent, event.Failed, event.Unconfirmed, event.Skipped, event.Moved,
	event.Started, event.Working, event.NeedsLook, event.NotVerified, event.Exempt, event.DiskReplaced,
	event.DiskProven, event.GuestCrashed, event.GuestRestarted, event.GuestRemoved, event.Spared, event.Waited,
	event.BMCLogged, event.GuestHung,
}

// watch registers the gauges that each scrape reads from s.
func (m *Metrics) watch(s Source) { m.registry.MustRegister(stateCollector{s}) }

// ObserveRequest records the duration of a request to OpenStack. code is 0 if there was no response.
func (m *Metrics) ObserveRequest(method string, code int, took time.Duration) {
	m.requests.WithLabelValues(method, strconv.Itoa(code)).Observe(took.Seconds())
}

// ObserveEvent counts an event, unless it predates the supervisor or repeats a finding. It is a sink for an
// event.Observer.
func (m *Metrics) ObserveEvent(e event.Event) {
	repeatsFinding := e.Name == event.NeedsLook && e.Repeated
	if e.Preexisting || repeatsFinding {
		return
	}
	m.events.WithLabelValues(string(e.Name)).Inc()
	switch {
	case e.Name == event.Claimed && e.PreviousOwner != "":
		m.events.WithLabelValues(string(event.TakenOver)).Inc()
	case e.Name == event.Moved && e.Duration > 0:
		m.rebuilds.Observe(e.Duration.Seconds())
	case e.Name == event.Evacuated && e.Duration > 0:
		m.hosts.Observe(e.Duration.Seconds())
	}
}

// CountWrites wraps a record store, and counts each write by its outcome.
func (m *Metrics) CountWrites(to store.Store) store.Store { return countingStore{to, m} }

type countingStore struct {
	store.Store
	m *Metrics
}

// count counts a write by its error, and returns the error.
func (c countingStore) count(err error) error {
	outcome := "done"
	switch {
	case errors.Is(err, store.ErrConflict) || errors.Is(err, store.ErrExists):
		outcome = "conflict"
	case err != nil:
		outcome = "failed"
	}
	c.m.writes.WithLabelValues(outcome).Inc()
	return err
}

func (c countingStore) Create(ctx context.Context, r record.Record) (record.Stored, error) {
	stored, err := c.Store.Create(ctx, r)
	return stored, c.count(err)
}

func (c countingStore) Replace(ctx context.Context, old record.Stored, r record.Record) (record.Stored, error) {
	stored, err := c.Store.Replace(ctx, old, r)
	return stored, c.count(err)
}

func (c countingStore) Delete(ctx context.Context, old record.Stored) error {
	return c.count(c.Store.Delete(ctx, old))
}
