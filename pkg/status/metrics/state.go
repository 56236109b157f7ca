package metrics

import (
	"cmp"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// Source provides the state that each scrape reads.
type Source interface {
	// Snapshot returns what `nova-evac status` shows.
	Snapshot() status.Snapshot
	// Healthy returns an error if the supervisor's main loop is stuck.
	Healthy() error
	// Degraded returns why the running supervisor cannot evacuate, or "" if it can.
	Degraded() string
}

// phases are all phases of a host. Each has a metric, also if no host is in it.
var phases = []record.Phase{
	record.Fenced, record.Evacuating, record.Evacuated, record.Returning, status.Held, status.Malformed, status.Unfenced,
	status.Unprotected, status.Asked, status.Disarmed, status.Draining, status.Verifying, status.Guests,
}

var (
	hostsDesc = prometheus.NewDesc("nova_evac_hosts",
		"Hosts that nova-evac status lists, by phase.", []string{"phase"}, nil)
	statusDesc = prometheus.NewDesc("nova_evac_host_status",
		"1 for each entry of nova-evac status, with its phase, cause, most urgent reason and urgency.",
		[]string{"host", "phase", "cause", "reason", "urgency"}, nil)
	downDesc = prometheus.NewDesc("nova_evac_host_instances_down",
		"Instances of a listed host that are down, or may be. Absent until they are counted.", []string{"host"}, nil)
	censusDesc = prometheus.NewDesc("nova_evac_compute_hosts",
		"Compute hosts: all, protected, pending (being checked), maintenance and unused. Absent without a cluster.",
		[]string{"state"}, nil)
	checkedDesc = prometheus.NewDesc("nova_evac_compute_hosts_checked",
		"0 until the compute hosts have been checked, and while any source of the status is unread, otherwise 1.",
		nil, nil)
	unreadDesc = prometheus.NewDesc("nova_evac_source_unread",
		"1 for each source of the status that has not been read yet or is out of date, otherwise 0. "+
			"While one is 1, other metrics may lack a host.",
		[]string{"source"}, nil)
	failedDesc = prometheus.NewDesc("nova_evac_host_failed_timestamp_seconds",
		"When a compute host or a controller has last failed, as Unix time. The host * is a cold start. "+
			"Absent after a day.", []string{"host"}, nil)
	acknowledgedDesc = prometheus.NewDesc("nova_evac_host_acknowledged_timestamp_seconds",
		"Until when a machine's failures are acknowledged, as Unix time. The host * applies to all.",
		[]string{"host"}, nil)
	bmcDesc = prometheus.NewDesc("nova_evac_host_bmc_entries",
		"Entries that a host's BMC has logged around its last failure, by nova-evac's description: eight at most, and "+
			"none whose time is unknown. Absent after a day, unless the host still has its record.",
		[]string{"host", "entry"}, nil)
	warningDesc = prometheus.NewDesc("nova_evac_warning",
		"1 for each warning that is no entry of nova-evac status, by cause: controller_down, outside_cluster, "+
			"bmc_mismatch, history_unwritable, and failure_series with the host *.",
		[]string{"host", "cause"}, nil)
	suspectDesc = prometheus.NewDesc("nova_evac_failure_series_instance_hosts",
		"In a series of failures, on how many of the failed hosts an instance was. Absent below three, "+
			"and beyond ten instances.",
		[]string{"instance_id"}, nil)
	quorumDesc = prometheus.NewDesc("nova_evac_quorum",
		"0 while the controller's partition of the cluster has no quorum, otherwise 1.", nil, nil)
	instancesDesc = prometheus.NewDesc("nova_evac_host_instances",
		"Instances of a recorded host: total, done, "+
			"failed (being retried, or not running after the host has returned) and skipped (remaining on the host).",
		[]string{"host", "outcome"}, nil)
	arrivalsDesc = prometheus.NewDesc("nova_evac_host_arrivals",
		"Instances that were evacuated from a host, by the state of their verification: "+
			"working, starting, broken, suspect and not_verified. Guests that were started on the host count if they "+
			"are broken or suspect.",
		[]string{"host", "state"}, nil)
	disksDesc = prometheus.NewDesc("nova_evac_host_disks_replaced",
		"Instances that were evacuated from a host, and whose local disks may have been replaced, by state: warning, "+
			"unproven (it was believed to be shared, and raises a critical alert), "+
			"or accepted (evacuate is set, or the warning was dismissed).",
		[]string{"host", "state"}, nil)
	sinceDesc = prometheus.NewDesc("nova_evac_host_fenced_timestamp_seconds",
		"When a recorded host was fenced, as Unix time on the clock that recorded it.",
		[]string{"host", "phase"}, nil)
	waitingDesc = prometheus.NewDesc("nova_evac_host_waiting",
		"1 while a recorded host has a status message and its phase is not evacuated, otherwise 0. "+
			"nova-evac status shows the message.",
		[]string{"host"}, nil)
	reasonDesc = prometheus.NewDesc("nova_evac_host_reason",
		"1 for the reason why a host is waiting, with its urgency: action_required, deferred or none.",
		[]string{"host", "reason", "urgency"}, nil)
	needsDesc = prometheus.NewDesc("nova_evac_host_needs_operator",
		"1 while a host, or an instance evacuated from it, requires operator action, otherwise 0. "+
			"Absent for unfenced hosts. nova-evac status shows what to do.",
		[]string{"host"}, nil)
	unfencedDesc = prometheus.NewDesc("nova_evac_unfenced_host_instances",
		"Instances that may be down on a host that has no record. Absent if there is no such host.",
		[]string{"host", "node", "cause"}, nil)
	unprotectedDesc = prometheus.NewDesc("nova_evac_unprotected",
		"1 for a host that is not proven to be protected, or for * if the cause concerns all. "+
			"Absent otherwise, and for disarmed hosts.",
		[]string{"host", "cause"}, nil)
	ownedDesc = prometheus.NewDesc("nova_evac_host_owned",
		"1 for each host that has an owner. The label owner names that controller.", []string{"host", "owner"}, nil)
	degradedDesc = prometheus.NewDesc("nova_evac_degraded",
		"1 while Keystone refuses the supervisor's login, or Keystone's certificate is not trusted, otherwise 0.", nil, nil)
	healthyDesc = prometheus.NewDesc("nova_evac_healthy",
		"1 while the supervisor's main loop is responsive, as its Pacemaker monitor checks it, otherwise 0.", nil, nil)
)

// stateCollector is a prometheus.Collector of a supervisor's current state.
type stateCollector struct{ Source }

// Describe describes nothing, which prometheus.Collector allows.
func (stateCollector) Describe(chan<- *prometheus.Desc) {}

func (w stateCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		for n, label := range labels { // a records file may be edited in Latin-1
			labels[n] = strings.ToValidUTF8(label, "\ufffd")
		}
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	s, now := w.Snapshot(), time.Now()
	gauge(healthyDesc, is[w.Healthy() == nil])
	gauge(degradedDesc, is[w.Degraded() != ""])
	gauge(quorumDesc, is[!s.NoQuorum])
	if c := s.Census; c != nil {
		gauge(checkedDesc, is[!c.Starting && !c.NovaUnavailable && len(s.Unread) == 0])
		for state, n := range map[string]int{"all": c.Hosts, "protected": c.Protected, "pending": len(c.Pending),
			"maintenance": len(c.Maintenance), "unused": len(c.Unused)} {
			gauge(censusDesc, float64(n), state)
		}
	}
	for _, source := range status.SupervisorSources {
		gauge(unreadDesc, is[s.Unread.Has(source)], string(source))
	}
	collectWarnings(gauge, s.Warnings)
	count := map[record.Phase]int{}
	for _, h := range s.Hosts {
		count[h.Phase]++
		collectHost(gauge, h, now)
		collectArrivals(gauge, h)
	}
	for _, phase := range phases {
		gauge(hostsDesc, float64(count[phase]), string(phase))
	}
}

// gaugeFunc emits one sample.
type gaugeFunc func(d *prometheus.Desc, value float64, labels ...string)

// is gives the value of a gauge that is 1 while something holds.
var is = map[bool]float64{true: 1}

// collectWarnings emits the gauges of the warnings that belong to no entry.
func collectWarnings(gauge gaugeFunc, w status.Warnings) {
	for _, f := range w.Failed {
		gauge(failedDesc, float64(f.At.Unix()), f.Host)
	}
	for host, until := range w.Acknowledged {
		gauge(acknowledgedDesc, float64(until.Unix()), host)
	}
	for _, logged := range w.BMCEntries {
		count := map[string]int{}
		for _, e := range logged.Entries {
			if !e.Time.IsZero() { // an alert has no room to say that an entry may be years old
				count[e.Text]++
			}
		}
		for text, n := range count {
			gauge(bmcDesc, float64(n), logged.Host, text)
		}
	}
	for _, open := range w.Open() {
		for _, host := range open.Hosts {
			gauge(warningDesc, 1, host, string(open.Cause))
		}
	}
	for _, suspect := range w.Series.Named() {
		gauge(suspectDesc, float64(suspect.Hosts), suspect.ID)
	}
}

// collectHost emits the gauges of one entry of status.
func collectHost(gauge gaugeFunc, h status.Host, now time.Time) {
	c := h.ConcernAt(now)
	gauge(statusDesc, 1, h.Host, string(h.Phase), string(h.Cause), string(c.Reason), c.Urgency.String())
	if down, counted := h.InstancesDown(); counted {
		gauge(downDesc, float64(down), h.Host)
	}
	if h.Unstable != "" {
		gauge(unprotectedDesc, 1, h.Host, string(status.Unstable))
	}
	switch h.Phase {
	case status.Unfenced: // it has alerts of its own, and must not page twice
		gauge(unfencedDesc, float64(h.Total), h.Host, cmp.Or(h.Node, h.Host), string(h.Cause))
		return
	case status.Unprotected:
		gauge(unprotectedDesc, 1, h.Host, string(h.Cause))
	}
	gauge(needsDesc, is[h.NeedsOperator(now)], h.Host)
	if !h.HasRecord() {
		return
	}
	for outcome, n := range map[string]int{"total": h.Total, "done": h.Done, "failed": h.Failed, "skipped": h.Skipped} {
		gauge(instancesDesc, float64(n), h.Host, outcome)
	}
	if !h.Since.IsZero() {
		gauge(sinceDesc, float64(h.Since.Unix()), h.Host, string(h.Phase))
	}
	gauge(waitingDesc, is[h.WaitingFor != "" && h.Phase != record.Evacuated], h.Host)
	h.Arrivals = status.Arrivals{}
	if h.Reason != "" { // the arrivals have a reason of their own
		gauge(reasonDesc, 1, h.Host, string(h.Reason), h.UrgencyAt(now).String())
	}
	if h.Owner != "" {
		gauge(ownedDesc, 1, h.Host, h.Owner)
	}
}

// collectArrivals emits the gauges of the instances that were evacuated from a host.
func collectArrivals(gauge gaugeFunc, h status.Host) {
	a := h.Arrivals
	if a.IsZero() {
		return
	}
	for state, n := range map[string]int{"working": a.Working, "starting": a.Starting, "broken": a.Certain,
		"suspect": a.NeedsLook - a.Certain, "not_verified": a.NotVerified} {
		gauge(arrivalsDesc, float64(n), h.Host, state)
	}
	if all, warned := len(a.ReplacedDisks), a.DiskWarnings(); all > 0 {
		gauge(disksDesc, float64(warned-a.UnprovenDisks()), h.Host, "warning")
		gauge(disksDesc, float64(a.UnprovenDisks()), h.Host, "unproven")
		gauge(disksDesc, float64(all-warned), h.Host, "accepted")
	}
	switch {
	case a.NeedsOperator():
		gauge(reasonDesc, 1, h.Host, string(a.Reason()), record.ActionRequired.String())
	case a.IsOpen():
		gauge(reasonDesc, 1, h.Host, string(a.Reason()), record.NoAction.String())
	}
}
