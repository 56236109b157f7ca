package metrics

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/nova-evac/nova-evac/pkg/status"
)

// handler answers /metrics for Prometheus, and / with a page that shows the hosts of s.
func (m *Metrics) handler(node string, s Source, now func() time.Time) http.Handler {
	mux := http.NewServeMux()
	// If two metrics are the same, the page still shows all others. A records file can have two lines for a host.
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry,
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		var text bytes.Buffer
		page := status.Page{Snapshot: s.Snapshot(), Node: node, Now: now(), Stuck: s.Healthy(), Degraded: s.Degraded()}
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

// Serve listens at a TCP address until ctx ends. It serves /metrics, and a status page at / for the supervisor s,
// which runs on node. Call it at most once.
func (m *Metrics) Serve(ctx context.Context, address, node string, s Source) error {
	m.watch(s)
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("show the metrics: %w", err)
	}
	server := &http.Server{
		Handler:        m.handler(node, s, time.Now),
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
