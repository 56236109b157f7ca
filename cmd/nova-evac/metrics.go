package main

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/nova-evac/nova-evac/pkg/cib"
	"github.com/nova-evac/nova-evac/pkg/event"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// observed is the supervisor that the metrics are about: a *supervisor.Supervisor, except in tests.
type observed interface {
	// Status is the state of all hosts.
	Status() []status.Host
	// Healthy is nil while the supervisor's loop comes round.
	Healthy() error
	// Degraded says why the supervisor runs but can evacuate nothing, or not for long. It is empty if all is well.
	Degraded() string
}

// phases are all phases of a host. Each has a metric, also if no host is in it.
var phases = []record.Phase{
	record.Fenced, record.Evacuating, record.Evacuated, record.Returning, status.Held, status.Malformed, status.Unfenced,
	status.Unprotected,
}

var (
	hostsDesc = prometheus.NewDesc("nova_evac_hosts",
		"Hosts on record, by phase. All controllers show the same.", []string{"phase"}, nil)
	instancesDesc = prometheus.NewDesc("nova_evac_host_instances",
		"Instances of a host on record: total, and of them done, failed (tried again) and skipped (left with a reason).",
		[]string{"host", "outcome"}, nil)
	sinceDesc = prometheus.NewDesc("nova_evac_host_fenced_timestamp_seconds",
		"When a host on record was fenced, in seconds since 1970 by the clock that recorded it.",
		[]string{"host", "phase"}, nil)
	waitingDesc = prometheus.NewDesc("nova_evac_host_waiting",
		"1 while an unfinished host waits for something that nova-evac status names, else 0.", []string{"host"}, nil)
	needsDesc = prometheus.NewDesc("nova_evac_host_needs_operator",
		"1 while a person has to act for a host on record, else 0: nova-evac status says how.", []string{"host"}, nil)
	unfencedDesc = prometheus.NewDesc("nova_evac_unfenced_host_instances",
		"Instances of a host that the cluster has lost or fenced, and that has no record. Where there is no such host, there is no such metric.", []string{"host", "node", "cause"}, nil)
	unprotectedDesc = prometheus.NewDesc("nova_evac_unprotected",
		"1 for a host that would not be evacuated under the cluster's configuration; * is every host. Otherwise there is no such metric.", []string{"host", "cause"}, nil)
	ownedDesc = prometheus.NewDesc("nova_evac_host_owned",
		"1 for the controller that carries the evacuation of a host.", []string{"host", "owner"}, nil)
	degradedDesc = prometheus.NewDesc("nova_evac_degraded",
		"1 while the supervisor runs and can evacuate nothing, since Keystone refuses its login, else 0.", nil, nil)
	healthyDesc = prometheus.NewDesc("nova_evac_healthy",
		"1 while the supervisor's loop comes round, as its monitor sees it, else 0.", nil, nil)
)

// metrics are the numbers of one supervisor, whose work does not depend on them.
type metrics struct {
	registry *prometheus.Registry
	events   *prometheus.CounterVec
	rebuilds prometheus.Histogram
	hosts    prometheus.Histogram
	writes   *prometheus.CounterVec
	requests *prometheus.HistogramVec
}

func newMetrics() *metrics {
	m := &metrics{
		registry: prometheus.NewRegistry(),
		events: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "nova_evac_events_total",
			Help: "Changes of state that this supervisor has seen, of hosts and of the instances that it carries: fenced, claimed, released, taken_over, held, resumed, evacuated, returning, gone, unfenced, unprotected; sent, failed, doubtful, skipped, left."},
			[]string{"event"}),
		rebuilds: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "nova_evac_instance_seconds",
			Help:    "From the request to evacuate an instance until Nova has it on another host, as this supervisor has seen both.",
			Buckets: []float64{1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600}}),
		hosts: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "nova_evac_host_seconds",
			Help:    "From the record of a fencing until nothing was left to do, as this supervisor has seen both.",
			Buckets: []float64{10, 20, 30, 60, 120, 300, 600, 1200, 1800, 3600, 7200}}),
		writes: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "nova_evac_record_writes_total",
			Help: "Writes of records by this supervisor, by what became of them: done, conflict (somebody else was first), failed."}, []string{"outcome"}),
		requests: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "nova_evac_api_request_seconds",
			Help:    "Requests to OpenStack, by method and by the answer's code; 0: there was none.",
			Buckets: []float64{.01, .03, .1, .3, 1, 3, 10, 30, 75}}, []string{"method", "code"}),
	}
	build := prometheus.NewGauge(prometheus.GaugeOpts{Name: "nova_evac_build_info", Help: "1, with the version.",
		ConstLabels: prometheus.Labels{"version": version}})
	build.Set(1)
	for _, name := range countedEvents {
		m.events.WithLabelValues(string(name))
	}
	for _, outcome := range []string{"done", "conflict", "failed"} {
		m.writes.WithLabelValues(outcome)
	}
	m.registry.MustRegister(m.events, m.rebuilds, m.hosts, m.writes, m.requests, build,
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// countedEvents have a counter each, which stands at 0 before the first event.
var countedEvents = []event.Name{
	event.Fenced, event.Claimed, event.Released, event.TakenOver, event.Held, event.Resumed, event.Evacuated,
	event.Returning, event.Gone, event.Unfenced, event.Unprotected,
	event.Sent, event.Failed, event.Doubtful, event.Skipped, event.Left,
}

// watch adds the state of a supervisor to the metrics. Each request for them reads it anew.
func (m *metrics) watch(s observed) { m.registry.MustRegister(watched{s}) }

func (m *metrics) request(method string, code int, took time.Duration) {
	m.requests.WithLabelValues(method, strconv.Itoa(code)).Observe(took.Seconds())
}

// event counts an event. It is a sink of an event.Observer.
func (m *metrics) event(e event.Event) {
	if e.Late {
		return
	}
	m.events.WithLabelValues(string(e.Name)).Inc()
	switch {
	case e.Name == event.Claimed && e.Before != "":
		m.events.WithLabelValues(string(event.TakenOver)).Inc()
	case e.Name == event.Left && e.Took > 0:
		m.rebuilds.Observe(e.Took.Seconds())
	case e.Name == event.Evacuated && e.Took > 0:
		m.hosts.Observe(e.Took.Seconds())
	}
}

// watched collects what a supervisor knows at the moment.
type watched struct{ observed }

// Describe describes nothing, which prometheus.Collector allows.
func (watched) Describe(chan<- *prometheus.Desc) {}

func (w watched) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		for n, label := range labels { // a records file may be edited in Latin-1
			labels[n] = strings.ToValidUTF8(label, "\ufffd")
		}
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	is := map[bool]float64{true: 1}
	gauge(healthyDesc, is[w.Healthy() == nil])
	gauge(degradedDesc, is[w.Degraded() != ""])
	count := map[record.Phase]int{}
	for _, h := range w.Status() {
		count[h.Phase]++
		if h.Phase == status.Unprotected {
			gauge(unprotectedDesc, 1, h.Host, string(h.Cause))
			continue
		}
		if h.Phase == status.Unfenced {
			gauge(unfencedDesc, float64(h.Total), h.Host, cmp.Or(h.Node, h.Host), string(h.Cause))
			continue // it was not fenced, and nobody evacuates it
		}
		for outcome, n := range map[string]int{"total": h.Total, "done": h.Done, "failed": h.Failed, "skipped": h.Skipped} {
			gauge(instancesDesc, float64(n), h.Host, outcome)
		}
		if !h.Since.IsZero() {
			gauge(sinceDesc, float64(h.Since.Unix()), h.Host, string(h.Phase))
		}
		gauge(waitingDesc, is[h.WaitingFor != "" && h.Phase != record.Evacuated], h.Host)
		gauge(needsDesc, is[h.NeedsOperator(time.Now())], h.Host)
		if h.Owner != "" {
			gauge(ownedDesc, 1, h.Host, h.Owner)
		}
	}
	for _, phase := range phases {
		gauge(hostsDesc, float64(count[phase]), string(phase))
	}
}

// records returns a store that counts the writes to another one.
func (m *metrics) records(to cib.Records) cib.Records { return counted{to, m} }

type counted struct {
	cib.Records
	m *metrics
}

// count counts a write by its error, and returns the error.
func (c counted) count(err error) error {
	outcome := "done"
	switch {
	case errors.Is(err, cib.ErrConflict) || errors.Is(err, cib.ErrExists):
		outcome = "conflict"
	case err != nil:
		outcome = "failed"
	}
	c.m.writes.WithLabelValues(outcome).Inc()
	return err
}

func (c counted) Create(ctx context.Context, r record.Record) (cib.Stored, error) {
	stored, err := c.Records.Create(ctx, r)
	return stored, c.count(err)
}

func (c counted) Replace(ctx context.Context, old cib.Stored, r record.Record) (cib.Stored, error) {
	stored, err := c.Records.Replace(ctx, old, r)
	return stored, c.count(err)
}

func (c counted) Delete(ctx context.Context, old cib.Stored) error {
	return c.count(c.Records.Delete(ctx, old))
}
