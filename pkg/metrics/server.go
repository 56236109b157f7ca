package metrics

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"html/template"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/nova-evac/nova-evac/pkg/status"
)

//go:embed page.html
var pageHTML string

var statusPage = template.Must(template.New("page").Funcs(template.FuncMap{
	"ago": func(now, then time.Time) time.Duration { return now.Sub(then).Truncate(time.Second) },
	"share": func(n, of int) int {
		if of == 0 {
			return 0
		}
		return 100 * n / of
	},
}).Parse(pageHTML))

// handler answers /metrics for Prometheus, and / with a page that shows the hosts of s.
func (m *Metrics) handler(node string, s Source, now func() time.Time) http.Handler {
	mux := http.NewServeMux()
	// If two metrics are the same, the page still shows all others. A records file can have two lines for a host.
	mux.Handle("GET /metrics", promhttp.HandlerFor(m.registry,
		promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError}))
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		var text bytes.Buffer
		at := struct {
			Node     string
			Now      time.Time
			Hosts    []status.Host
			Health   error
			Degraded string
		}{node, now(), s.Snapshot().Hosts, s.Healthy(), s.Degraded()}
		if err := statusPage.Execute(&text, at); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'")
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
	server := &http.Server{Handler: m.handler(node, s, time.Now), ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 1 << 14}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("show the metrics: %w", err)
	}
	return nil
}
