package metrics

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status/event"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// scrapeInterval is kolla-ansible's, and the default of Prometheus.
	scrapeInterval = time.Minute
	// scraped is how long the supervisors were scraped before the moment at.
	scraped = 15 * time.Minute
	// deadFor is how long ago the supervisors of the cluster "dead" have died. A backfill has no staleness markers, so
	// it exceeds the five minutes for which Prometheus looks back.
	deadFor = 6 * time.Minute
)

type panel struct {
	Title, Type string
	Targets     []target
}

type target struct {
	Expr    string
	Instant bool
}

// panelsOf returns the dashboard's panels, with their queries for a cluster.
func panelsOf(t *testing.T, cluster string) []panel {
	t.Helper()
	var board struct{ Panels []panel }
	if err := json.Unmarshal([]byte(strings.ReplaceAll(string(read(t, dashboard)), "$cluster", cluster)), &board); err != nil {
		t.Fatal(err)
	}
	return board.Panels
}

// TestDashboardOnARealPrometheus sends the panels' queries as Grafana does.
func TestDashboardOnARealPrometheus(t *testing.T) {
	server := startPrometheus(t, backfill(t, map[string]time.Duration{"": 0, "a": 0, "dead": deadFor}))
	each := func(name, cluster string, isRight func(p panel, values []string) bool) {
		t.Run(name, func(t *testing.T) {
			for _, p := range panelsOf(t, cluster) {
				if len(p.Targets) == 0 {
					t.Errorf("%s has no query", p.Title)
				}
				for _, query := range p.Targets {
					if values := server.lastValues(t, query); !isRight(p, values) {
						t.Errorf("%s shows %q for %s", p.Title, values, query.Expr)
					}
				}
			}
		})
	}
	showsData := func(p panel, values []string) bool {
		return len(values) > 0 && !slices.Contains(values, "NaN") && (p.Title != "Supervisors" || values[0] == "3")
	}
	showsNothing := func(p panel, values []string) bool {
		if p.Title == "Supervisors" {
			return slices.Equal(values, []string{"0"})
		}
		return len(values) == 0
	}
	each("each panel has data", "a", showsData)
	each("also without the label cluster", "", showsData)
	each("no panel shows another cluster", "other", showsNothing)
	each("no number outlives the supervisors", "dead", func(p panel, values []string) bool {
		return p.Type != "stat" || showsNothing(p, values)
	})
}

// backfill returns a database with the scrapes of three busy supervisors in each cluster. clusters has the age of each
// one's last scrape.
func backfill(t *testing.T, clusters map[string]time.Duration) (dir string) {
	m := New("0.1.0")
	m.watch(threeHosts)
	bySeries := map[string]string{} // OpenMetrics wants the samples of a series together
	for age := scraped; age >= 0; age -= scrapeInterval {
		m.ObserveRequest("POST", 200, time.Second)
		m.ObserveEvent(event.Event{Name: event.Moved, Duration: time.Minute})
		m.ObserveEvent(event.Event{Name: event.Evacuated, Duration: time.Minute})
		_, text := getMetrics(t, m, threeHosts, "/metrics")
		for cluster, lastAge := range clusters {
			if age < lastAge {
				continue
			}
			for series, value := range asScraped(text+checkMetrics(t), cluster) {
				// Scrapes are not aligned with queries.
				bySeries[series] += fmt.Sprintf("%s %s %d\n", series, value, at.Add(-age-10*time.Second).Unix())
			}
		}
	}
	file, dir := filepath.Join(t.TempDir(), "scrapes"), t.TempDir()
	if err := os.WriteFile(file, []byte(strings.Join(slices.Sorted(maps.Values(bySeries)), "")+"# EOF\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	create := exec.CommandContext(t.Context(), program(t, "promtool"), "tsdb", "create-blocks-from", "openmetrics", file, dir)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// asScraped returns the values of a page of metrics by series, with the labels of each target of a cluster.
func asScraped(page, cluster string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		series, value, _ := strings.CutLast(strings.TrimSpace(line), " ")
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		if labels != "" {
			labels += ","
		}
		if cluster != "" {
			labels += fmt.Sprintf("cluster=%q,", cluster)
		}
		for n := range 3 {
			values[fmt.Sprintf(`%s{%sjob="nova-evac",instance="ctl%d"}`, name, labels, n+1)] = value
		}
	}
	return values
}

// prometheusURL is the address of a running Prometheus.
type prometheusURL string

// startPrometheus serves a database until the test ends. The server has no targets, and so sends nothing.
func startPrometheus(t *testing.T, database string) prometheusURL {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := free.Addr().String()
	free.Close()
	var log strings.Builder
	server := exec.CommandContext(t.Context(), program(t, "prometheus"), "--config.file="+os.DevNull,
		"--storage.tsdb.path="+database, "--storage.tsdb.retention.time=100y", "--web.listen-address="+address)
	server.Stderr, server.SysProcAttr = &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Wait(); close(ended) }()
	t.Cleanup(func() { <-ended })
	for range loop.Every(t.Context(), 50*time.Millisecond, loop.Immediately) {
		select {
		case err := <-ended:
			t.Fatalf("Prometheus has ended: %v\n%s", err, &log)
		default:
		}
		if response, err := http.Get("http://" + address + "/-/ready"); err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				break
			}
		}
	}
	return prometheusURL("http://" + address)
}

// lastValues returns the last value of each series that a query yields. A range query covers the dashboard's hour.
func (u prometheusURL) lastValues(t *testing.T, query target) (values []string) {
	t.Helper()
	unix := func(at time.Time) []string { return []string{strconv.FormatInt(at.Unix(), 10)} }
	path, form := "/api/v1/query", url.Values{"query": {query.Expr}, "time": unix(at)}
	if !query.Instant {
		path += "_range"
		form = url.Values{"query": {query.Expr}, "start": unix(at.Add(-time.Hour)), "end": unix(at), "step": {"60"}}
	}
	response, err := http.PostForm(string(u)+path, form)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	var body struct {
		Error string
		Data  struct {
			Result []struct {
				Value  [2]any
				Values [][2]any
			}
		}
	}
	if err := json.NewDecoder(response.Body).Decode(&body); err != nil || body.Error != "" {
		t.Fatalf("%s: %v %s", query.Expr, err, body.Error)
	}
	for _, series := range body.Data.Result {
		if n := len(series.Values); n > 0 {
			series.Value = series.Values[n-1]
		}
		values = append(values, fmt.Sprint(series.Value[1]))
	}
	return values
}
