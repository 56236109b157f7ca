package config

import (
	"fmt"
	"net"
	"strings"
)

// The values of metrics_expose: what other machines may read.
const (
	exposeNothing = "nothing"
	exposeMetrics = "metrics"
	exposeAll     = "all"
)

// ServesStatusPage reports whether the status page is served beside the metrics. It has the names of tenants'
// instances, so other machines get it only by a choice of its own.
func (c Config) ServesStatusPage() bool { return isLoopback(c.Metrics) || c.MetricsExpose == exposeAll }

// checkExposure returns an error if other machines could connect to address, and expose does not allow that.
func checkExposure(address, expose string) error {
	if address == "" || isLoopback(address) || !strings.EqualFold(expose, exposeNothing) {
		return nil
	}
	return fmt.Errorf("metrics: %q is not a loopback address, such as 127.0.0.1:9817: "+
		"to let other machines read the metrics without authentication, also set metrics_expose=%s",
		address, exposeMetrics)
}

func isLoopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return net.ParseIP(host).IsLoopback()
}
