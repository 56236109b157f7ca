package metrics

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// TestAlertTime is how long the test alert lasts. It covers a scrape, an evaluation of the rules, and the wait of
// Alertmanager's group, each of which may take a minute.
const TestAlertTime = 5 * time.Minute

// ErrNotServed means that Prometheus cannot learn of a test alert.
var ErrNotServed = errors.New("it serves no metrics. Set the parameter metrics, or see its log for the cause")

// RaiseTestAlert sets nova_evac_test_alert to 1 for TestAlertTime from now. It returns ErrNotServed unless Serve is
// listening.
func (m *Metrics) RaiseTestAlert() error {
	if !m.isServed.Load() {
		return ErrNotServed
	}
	m.testAlertEnd.Store(new(time.Now().Add(TestAlertTime)))
	return nil
}

func (m *Metrics) testAlertGauge() prometheus.Collector {
	options := prometheus.GaugeOpts{Name: "nova_evac_test_alert",
		Help: "1 for five minutes after nova-evac test-alert on this controller, otherwise 0."}
	return prometheus.NewGaugeFunc(options, func() float64 {
		end := m.testAlertEnd.Load()
		return is[end != nil && time.Now().Before(*end)]
	})
}
