package metrics

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/nova-evac/nova-evac/pkg/status"
)

// maxConnections limits the open connections. Clients need no credentials, and must not use up the file descriptors
// that an evacuation needs.
const maxConnections = 64

// Endpoint says where and what a supervisor serves.
type Endpoint struct {
	// Address is a TCP address.
	Address string
	// HasPage is true if the status page is served beside the metrics. Node is the controller that it names.
	HasPage bool
	Node    string
}

// handler answers /metrics for Prometheus, and / with a page that shows the hosts of s.
func (m *Metrics) handler(e Endpoint, s Source, now func() time.Time) http.Handler {
	mux := http.NewServeMux()
	// If two metrics are the same, the page still shows all others. A records file can have two lines for a host.
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry,
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		if !e.HasPage {
			http.Error(w,
				"The metrics are at /metrics. The status page needs a loopback address, or metrics_expose=all.",
				http.StatusNotFound)
			return
		}
		var text bytes.Buffer
		page := status.Page{
			Snapshot: s.Snapshot(), Node: e.Node, Now: now(), Stuck: s.Healthy(), Degraded: s.Degraded(),
		}
		if err := page.HTML(&text); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Content-Security-Policy", status.PagePolicy())
		_, _ = w.Write(text.Bytes())
	})
	return mux
}

// limitConnections returns a hook for http.Server.ConnState that closes the connections beyond maxConnections.
func limitConnections() func(net.Conn, http.ConnState) {
	var open atomic.Int64
	return func(conn net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			if open.Add(1) > maxConnections {
				_ = conn.Close()
			}
		case http.StateClosed:
			open.Add(-1)
		}
	}
}

// Serve serves the state of the supervisor s until ctx ends. Call it at most once.
func (m *Metrics) Serve(ctx context.Context, e Endpoint, s Source) error {
	m.watch(s)
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", e.Address)
	if err != nil {
		return fmt.Errorf("show the metrics: %w", err)
	}
	m.isServed.Store(true)
	defer m.isServed.Store(false)
	server := &http.Server{
		Handler:        m.handler(e, s, time.Now),
		ConnState:      limitConnections(),
		ReadTimeout:    10 * time.Second,
		WriteTimeout:   10 * time.Second,
		IdleTimeout:    time.Minute,
		MaxHeaderBytes: 1 << 14,
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("show the metrics: %w", err)
	}
	return nil
}
