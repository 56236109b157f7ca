package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/recovery/operator"
)

// With a records file, the step that fences refuses. That shows when the command has reached it.
func TestHostFenceWaitsOnlyOnceForAHangingOpenStack(t *testing.T) {
	t.Parallel()
	ended := make(chan struct{})
	hanging := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-ended }))
	defer hanging.Close()
	defer close(ended)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Args = []string{"nova-evac", "host", "--records", filepath.Join(t.TempDir(), "r"), "--fence",
		"compute-1", "compute-2"}
	cmd.Env = append(os.Environ(),
		"OS_AUTH_URL="+hanging.URL+"/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin")
	began := time.Now()
	out, err := cmd.CombinedOutput()
	if !strings.Contains(string(out), "--fence needs a cluster") {
		t.Fatalf("it has not reached the fencing: %v: %s", err, out)
	}
	if took := time.Since(began); took >= 2*operator.FencingDelayLimit { // the rest is for a busy machine
		t.Errorf("time until the fencing: got %v, want %v", took, operator.FencingDelayLimit)
	}
}
