package upgrade

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

const (
	deadHost = "compute-1"
	// instances are on the dead host, inFlight of them are evacuated at the same time.
	instances, inFlight = 12, 4
	// apiTimeout is for how long a request can live in Nova's API.
	apiTimeout = 20 * time.Second
	// testTimeout bounds a whole test, on a busy machine.
	testTimeout = 5 * time.Minute
)

// site is a cloud with controllers, whose records are in a file.
type site struct {
	*testing.T
	cloud   *novasim.Cloud
	url     string
	dir     string
	records string

	mu            sync.Mutex
	held          []heldRequest
	holding       bool
	lists         int // how many lists of instances supervisors have asked for
	supervisors   map[string]*supervisor
	recordHistory []string // the record of the dead host, as it changed
}

// heldRequest is a request for an evacuation that Nova has not begun to carry out.
type heldRequest struct {
	came    time.Time
	proceed chan struct{}
}

func newSite(t *testing.T) *site {
	s := &site{T: t, dir: t.TempDir(), supervisors: map[string]*supervisor{}}
	s.records = filepath.Join(s.dir, "records")
	s.cloud = novasim.New(novasim.Config{
		Hosts: []string{deadHost, "compute-2", "compute-3", "compute-4"}, Instances: []novasim.Batch{{Host: deadHost, Count: instances}},
		RebuildTime: time.Second, ReportInterval: time.Second, ServiceDownTime: 5 * time.Second,
	})
	nova := api.New(s.cloud, api.Config{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(nova, w, r) }))
	s.url = server.URL
	watching, stop := context.WithCancel(t.Context())
	go s.watch(watching)
	t.Cleanup(func() {
		stop()
		for _, running := range s.supervisors {
			running.stop(syscall.SIGKILL)
		}
		s.release()
		server.Close()
		if t.Failed() {
			s.mu.Lock()
			defer s.mu.Unlock()
			t.Logf("the record of %s:\n%s", deadHost, strings.Join(s.recordHistory, "\n"))
			for node, ran := range s.supervisors {
				t.Logf("the log of %s:\n%s", node, ran.log.String())
			}
		}
	})
	return s
}

// watch notes how the record changes, for the log of a test that fails.
func (s *site) watch(ctx context.Context) {
	last := ""
	for ctx.Err() == nil {
		if text, _ := os.ReadFile(s.records); string(text) != last {
			last = string(text)
			s.mu.Lock()
			s.recordHistory = append(s.recordHistory, time.Now().UTC().Format("15:04:05 ")+strings.TrimSpace(last))
			s.mu.Unlock()
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// serve passes requests on to Nova. After hold, requests for evacuations wait until release.
// Nova carries a request out even if its sender is dead.
func (s *site) serve(nova http.Handler, w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	r = r.WithContext(context.WithoutCancel(r.Context()))
	r.Body = io.NopCloser(bytes.NewReader(body))
	s.mu.Lock()
	if strings.HasSuffix(r.URL.Path, "/servers/detail") {
		s.lists++
	}
	var h heldRequest
	if s.holding && bytes.Contains(body, []byte(`"evacuate"`)) {
		h = heldRequest{time.Now(), make(chan struct{})}
		s.held = append(s.held, h)
	}
	s.mu.Unlock()
	if h.proceed != nil {
		<-h.proceed
		if time.Since(h.came) > apiTimeout { // this machine is slow: no request lives that long
			return
		}
	}
	nova.ServeHTTP(w, r)
}

// hold keeps requests for evacuations in Nova's API from now on, until release.
func (s *site) hold() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holding = true
}

func (s *site) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, h := range s.held {
		close(h.proceed)
	}
	s.holding, s.held = false, nil
}

func (s *site) heldCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.held)
}

func (s *site) listCount() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lists
}

// await waits for a condition.
func (s *site) await(what string, holds func() bool) {
	s.Helper()
	for deadline := time.Now().Add(testTimeout); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			text, _ := os.ReadFile(s.records)
			s.Fatalf("after %v not yet: %s\nrecords:\n%s\ncloud: %+v", testTimeout, what, text, s.cloud.Report())
		}
	}
}

// command is a call of a version's nova-evac, which gets the address of the cloud and a login.
func (s *site) command(version string, args ...string) *exec.Cmd {
	s.Helper()
	cmd := exec.Command(program(s.T, version), args...)
	cmd.Env = append(os.Environ(), "OS_AUTH_URL="+s.url+"/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin", "GOMAXPROCS=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// mustRun runs a command that has to succeed.
func (s *site) mustRun(version string, args ...string) {
	s.Helper()
	if out, err := s.command(version, append(args, "--records", s.records)...).CombinedOutput(); err != nil {
		s.Fatalf("%s of %s: %v\n%s", args[0], version, err, out)
	}
}

// supervise starts the supervisor of a version on a node.
func (s *site) supervise(version, node string, options ...string) {
	s.Helper()
	state := filepath.Join(s.dir, node)
	args := append([]string{"supervise", "--records", s.records, "--node", node, "--max-in-flight", "4", "--api-timeout", "20"}, options...)
	if !strings.Contains(strings.Join(options, " "), "--state-dir") {
		args = append(args, "--state-dir", state)
	}
	started := &supervisor{cmd: s.command(version, args...), ended: make(chan struct{})}
	started.cmd.Stderr = &started.log
	if err := started.cmd.Start(); err != nil {
		s.Fatal(err)
	}
	s.supervisors[node] = started
	go func() {
		_ = started.cmd.Wait() // most of them are killed
		close(started.ended)
	}()
	s.await("the supervisor on "+node+" runs", func() bool {
		select {
		case <-started.ended:
			s.Fatalf("the supervisor of %s does not run with %q:\n%s", version, options, started.log.String())
		default:
		}
		return strings.Contains(started.log.String(), "has started")
	})
}

// power switches the dead host on or off, and then calls the hook of a version, as Pacemaker does.
func (s *site) power(onOrOff, version string) {
	s.Helper()
	if err := s.cloud.ChangeHost(deadHost, novasim.HostChange{Power: onOrOff}); err != nil {
		s.Fatal(err)
	}
	hook := s.command(version, "fence")
	hook.Stdin = strings.NewReader("action=" + onOrOff + "\nplug=" + deadHost + "\nrecords=" + s.records + "\nauth_url=" +
		s.url + "/v3\nusername=admin\npassword=secret\ntenant_name=admin\n")
	if out, err := hook.CombinedOutput(); err != nil {
		s.Fatalf("the hook of %s: %v\n%s", version, err, out)
	}
}

// record returns the dead host's record; found is false if there is none.
func (s *site) record() (r record.Stored, found bool) {
	s.Helper()
	all, err := store.File{Path: s.records}.Query(s.Context())
	if err != nil {
		s.Fatal(err)
	}
	return store.Find(all, deadHost)
}

func (s *site) isOwnedBy(node string) func() bool {
	return func() bool { r, found := s.record(); return found && r.Owner == node }
}

func (s *site) isIn(phase record.Phase) func() bool {
	return func() bool { r, found := s.record(); return found && r.Phase == phase }
}

// awaitEvacuationAndReturn waits until all instances are evacuated, powers the host on, and waits until it
// is in service. No instance may have been harmed.
func (s *site) awaitEvacuationAndReturn() {
	s.Helper()
	s.await("all is evacuated", s.isIn(record.Evacuated))
	s.awaitReturn()
}

func (s *site) awaitReturn() {
	s.Helper()
	if err := s.cloud.ChangeHost(deadHost, novasim.HostChange{Power: "on"}); err != nil {
		s.Fatal(err)
	}
	s.await("the host is back in service", s.inService)
	r := s.cloud.Report()
	for _, b := range r.Breaches {
		s.Errorf("%s: instance %s: %s", b.Kind, b.Instance, b.What)
	}
	if r.MostAccepted > 1 {
		s.Errorf("an instance was sent %d times", r.MostAccepted)
	}
	if r.Running != r.Instances {
		s.Errorf("%d of %d instances run", r.Running, r.Instances)
	}
}

// host is the dead host as it truly is, and as Nova has it.
func (s *site) host() novasim.HostState {
	hosts := s.cloud.State().Hosts
	return hosts[slices.IndexFunc(hosts, func(h novasim.HostState) bool { return h.Name == deadHost })]
}

func (s *site) inService() bool {
	_, found := s.record()
	h := s.host()
	return !found && !h.ForcedDown && h.Status == "enabled" && h.Up
}
