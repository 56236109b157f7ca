package site

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	metricsPort    = "9817"
	sampleInterval = 5 * time.Second
)

// watcher is the site's monitoring during one step. It samples one controller's status and metrics.
type watcher struct {
	site   *site
	node   string
	cancel context.CancelFunc
	done   chan struct{}

	timeline string
	scrapes  []map[string]string // values by series
}

// watch begins once all hosts are protected and the cluster is idle, so that the previous step has no effect on this one.
func (s *site) watch() *watcher {
	s.Helper()
	return s.watchFrom("ctl1")
}

// watchFrom is watch on another controller.
func (s *site) watchFrom(node string) *watcher {
	s.Helper()
	s.awaitScript("all hosts to be protected", "ctl1", `nova-evac status | grep -E '\b([0-9]+) of \1 hosts are protected'`)
	s.awaitIdle(s.novaHosts...)
	ctx, cancel := context.WithCancel(s.Context())
	w := &watcher{site: s, node: node, cancel: cancel, done: make(chan struct{})}
	go w.run(ctx)
	return w
}

var (
	sample = regexp.MustCompile(`(?m)^(nova_evac_\w+(?:\{.*\})?) (\S+)$`)
	// varying are the parts of status that change while nothing happens.
	varying = regexp.MustCompile(`\d+[hms]\w*| +`)
)

func (w *watcher) run(ctx context.Context) {
	defer close(w.done)
	const scrape = `exec 3<>/dev/tcp/127.0.0.1/` + metricsPort + `; printf 'GET /metrics HTTP/1.0\r\n\r\n' >&3; cat <&3`
	began, last := time.Now(), ""
	tick := time.NewTicker(sampleInterval)
	defer tick.Stop()
	for {
		// A controller that is off says nothing.
		if said, _ := w.site.Exec(ctx, w.node, "nova-evac", "status"); said != "" && varying.ReplaceAllString(said, "") != last {
			last = varying.ReplaceAllString(said, "")
			w.timeline += fmt.Sprintf("\n--- %.0f s\n%s", time.Since(began).Seconds(), strings.TrimSpace(said))
		}
		if page, err := w.site.Exec(ctx, w.node, "bash", "-ec", scrape); err == nil {
			values := map[string]string{}
			for _, match := range sample.FindAllStringSubmatch(page, -1) {
				values[match[1]] = match[2]
			}
			w.scrapes = append(w.scrapes, values)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// observeFor leaves the site alone for a while, so that whatever would go wrong can.
func (w *watcher) observeFor(d time.Duration) {
	select {
	case <-time.After(d):
	case <-w.done:
	}
}

// stop ends the watch, and logs what status has said.
func (w *watcher) stop() {
	w.cancel()
	<-w.done
	w.site.Log("status:" + w.timeline)
}

// expectNoPage ends the watch, and has promtool evaluate the shipped alert rules on all scrapes. No critical alert may
// have fired.
func (w *watcher) expectNoPage() {
	s := w.site
	s.Helper()
	w.stop()
	type object = map[string]any
	var input []object
	seen := map[string]bool{}
	for _, scrape := range w.scrapes {
		for series := range scrape {
			if !seen[series] {
				seen[series] = true
				input = append(input, object{"series": series, "values": w.values(series)})
			}
		}
	}
	if !seen["nova_evac_healthy"] {
		s.Fatal("no scrape has succeeded")
	}
	length := fmt.Sprintf("%.0fs", (time.Duration(len(w.scrapes)) * sampleInterval).Seconds())
	rules, err := filepath.Abs(filepath.Join(repository, "docs/monitoring/nova-evac.rules.yml"))
	s.must(err)
	text, err := json.Marshal(object{ // JSON is YAML
		"rule_files": []string{rules}, "evaluation_interval": sampleInterval.String(),
		"tests": []object{{"interval": sampleInterval.String(), "input_series": input, "promql_expr_test": []object{{
			"expr":      `count_over_time(ALERTS{alertstate="firing",severity="critical"}[` + length + `])`,
			"eval_time": length,
		}}}},
	})
	s.must(err)
	path := filepath.Join(s.TempDir(), "pages.yml")
	s.must(os.WriteFile(path, text, 0o600))
	if out, err := exec.CommandContext(s.Context(), lab.Promtool(), "test", "rules", path).CombinedOutput(); err != nil {
		s.Errorf("somebody was paged: %v\n%s", err, out)
	}
}

// values returns a series in promtool's notation.
func (w *watcher) values(series string) string {
	var values []string
	for _, scrape := range w.scrapes {
		values = append(values, cmp.Or(scrape[series], "stale"))
	}
	return strings.Join(values, " ")
}
