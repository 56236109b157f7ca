package check

import (
	"fmt"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/nova-evac/nova-evac/pkg/recovery/forecast"
)

// WriteMetrics writes the findings of a check in the Prometheus text format. losses and bears are nil if
// placement did not respond; their metrics are then omitted rather than 0.
func WriteMetrics(
	w io.Writer, at time.Time, findings []Finding, losses []forecast.Loss, bears *forecast.Tolerance,
) error {
	registry := prometheus.NewRegistry()
	vector := func(name, help string, labels ...string) *prometheus.GaugeVec {
		v := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: name, Help: help}, labels)
		registry.MustRegister(v)
		return v
	}
	vector("nova_evac_check_timestamp_seconds",
		"When nova-evac check was run, as Unix time.").WithLabelValues().Set(float64(at.Unix()))
	found := vector("nova_evac_check_findings",
		"Findings of nova-evac check, by severity (broken, warning, hint, fine) and by check.", "severity",
		"check")
	for _, f := range findings {
		found.WithLabelValues(f.Severity.String(), string(f.Topic)).Inc()
	}
	instances := vector("nova_evac_check_host_instances",
		"Instances of a host that have an allocation in placement and are not excluded from evacuation.", "host")
	without := vector("nova_evac_check_host_instances_without_room",
		"Instances of a host for which the other hosts lack capacity.", "host")
	for _, l := range losses {
		instances.WithLabelValues(l.Host).Set(float64(l.Instances))
		without.WithLabelValues(l.Host).Set(float64(l.Unplaced))
	}
	if bears != nil {
		vector("nova_evac_check_bearable_host_failures",
			"How many successive host failures, fullest host first, the spare capacity and quorum tolerate.").
			WithLabelValues().Set(float64(bears.Hosts))
	}
	families, err := registry.Gather()
	if err != nil {
		return fmt.Errorf("write the metrics of the check: %w", err)
	}
	for _, f := range families {
		if _, err := expfmt.MetricFamilyToText(w, f); err != nil {
			return fmt.Errorf("write the metrics of the check: %w", err)
		}
	}
	return nil
}
