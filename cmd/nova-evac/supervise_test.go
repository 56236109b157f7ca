package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

func TestASupervisorShowsMetricsWhereItIsAskedTo(t *testing.T) {
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2"}, RebuildTime: 3 * time.Second, ServiceDownTime: 100 * time.Millisecond,
		Instances: []novasim.Batch{{Count: 4, Host: "compute-1"}}})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	defer server.Close()
	if err := cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}); err != nil {
		t.Fatal(err)
	}
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	address := free.Addr().String()
	free.Close()

	dir := t.TempDir()
	recordStore := store.File{Path: filepath.Join(dir, "r")}
	env := []string{"OS_AUTH_URL=" + server.URL + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin"}
	startSupervisor(t, env, recordStore, filepath.Join(dir, "ctl1"), "ctl1", "--storm-share", "100", "--metrics", address)
	shown := func(lines ...string) {
		t.Helper()
		var last string
		for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			last = shownAt(fmt.Sprintf("http://%s/metrics", address))
			missing := false
			for _, line := range lines {
				missing = missing || !strings.Contains(last, line+"\n")
			}
			if !missing {
				return
			}
		}
		t.Fatalf("there is no %q in\n%s", lines, last)
	}
	shown(`nova_evac_hosts{phase="evacuated"} 0`, `nova_evac_healthy 1`, `nova_evac_api_request_seconds_count{code="201",method="POST"} 1`)
	if _, err := recordStore.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})); err != nil {
		t.Fatal(err)
	}
	shown(`nova_evac_hosts{phase="evacuated"} 1`, `nova_evac_host_instances{host="compute-1",outcome="done"} 4`,
		`nova_evac_events_total{event="left"} 4`, `nova_evac_instance_seconds_count 4`, `nova_evac_host_seconds_count 1`)
	if text := shownAt(fmt.Sprintf("http://%s/", address)); !strings.Contains(text, "4 of 4 evacuated") {
		t.Error(text)
	}
}

// shownAt returns the page at an address, or the error.
func shownAt(address string) string {
	answer, err := http.Get(address)
	if err != nil {
		return err.Error()
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return err.Error()
	}
	return string(text)
}
