package main

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	ossignal "os/signal"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// output holds what a process has printed so far.
type output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// running is a command that a test is about to interrupt.
type running struct {
	output
	stdin *os.File // the end to write to
	asked bool
}

// reads reports whether the command reads its standard input: a blank line that the test has written is gone.
func (r *running) reads() bool {
	if !r.asked {
		r.asked = true
		if _, err := r.stdin.WriteString("\n"); err != nil {
			return false
		}
	}
	unread, err := unix.IoctlGetInt(int(r.stdin.Fd()), unix.TIOCINQ)
	return err == nil && unread == 0
}

// interrupted runs a command with an open standard input, waits for ready, and sends the command a signal. It returns
// the exit code, -1 if the signal killed the command.
func interrupted(t *testing.T, url string, signal syscall.Signal, ready func(*running) bool, args ...string) (code int, printed string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	in, stdin, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	defer stdin.Close()
	out := &running{stdin: stdin}
	cmd := exec.Command(self)
	cmd.Args = args
	cmd.Stdin, cmd.Stdout, cmd.Stderr = in, &out.output, &out.output
	cmd.Env = append(os.Environ(), "OS_AUTH_URL="+url+"/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	kill := time.AfterFunc(3*time.Minute, func() { _ = cmd.Process.Kill() })
	defer kill.Stop()
	for end := time.Now().Add(time.Minute); !ready(out); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			_ = cmd.Process.Kill()
			t.Fatalf("it is not as far as that: %s", out.String())
		}
	}
	if err := cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	var exit *exec.ExitError
	if err := cmd.Wait(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), out.String()
}

func TestASignalEndsACommandInGoodOrder(t *testing.T) {
	t.Parallel()
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2"}, RebuildTime: time.Hour, ServiceDownTime: 100 * time.Millisecond,
		Instances: []novasim.Batch{{Count: 4, Host: "compute-1"}}})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	defer server.Close()
	if err := cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	var asked atomic.Int32
	hanging := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		select {
		case <-r.Context().Done():
		case <-ended:
		}
	}))
	defer hanging.Close()
	defer close(ended)

	for name, signal := range map[string]syscall.Signal{"SIGINT": syscall.SIGINT, "SIGTERM": syscall.SIGTERM, "SIGHUP": syscall.SIGHUP} {
		t.Run(name, func(t *testing.T) {
			if ossignal.Ignored(signal) {
				t.Skip("the tests were started by nohup, and so is the command")
			}
			recordStore := store.File{Path: filepath.Join(t.TempDir(), "r")}
			if _, err := recordStore.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now()})); err != nil {
				t.Fatal(err)
			}
			stored := func() record.Stored {
				all, err := recordStore.Query(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				s, _ := store.Find(all, "compute-1")
				return s
			}
			was := stored()
			question := func(r *running) bool { return strings.Contains(r.String(), "Continue?") }
			code, printed := interrupted(t, server.URL, signal, question, "nova-evac", "admit", "--records", recordStore.Path, "compute-1")
			if code != exitNotYet || !strings.Contains(printed, "interrupted; the change was not made") || stored() != was {
				t.Errorf("at the question: %d, %s", code, printed)
			}
			before := asked.Load()
			hangs := func(*running) bool { return asked.Load() > before }
			code, printed = interrupted(t, hanging.URL, signal, hangs, "nova-evac", "host", "--records", recordStore.Path, "compute-2")
			if code != exitNotYet || !strings.Contains(printed, "interrupted") {
				t.Errorf("while Nova hangs: %d, %s", code, printed)
			}
			sent := func(*running) bool { s := stored(); return s.Owner != "" && s.Total == 4 }
			code, printed = interrupted(t, server.URL, signal, sent, "nova-evac", "host", "--records", recordStore.Path, "compute-1")
			if s := stored(); code != exitNotYet || s.Owner != "" {
				t.Errorf("at work: %d, %s; the record is %s", code, printed, s.Encode())
			}
			if signal == syscall.SIGHUP {
				return // a supervisor reloads at SIGHUP, and the hook does not handle it
			}
			code, printed = interrupted(t, server.URL, signal, (*running).reads, "nova-evac", "supervise", "--config-stdin", "--records", recordStore.Path)
			if code != exitNotYet || !strings.Contains(printed, "interrupted") {
				t.Errorf("a supervisor that reads its configuration: %d, %s", code, printed)
			}
			code, printed = interrupted(t, server.URL, signal, (*running).reads, "fence_nova_evac")
			if code != 1 || !strings.Contains(printed, "interrupted") {
				t.Errorf("the hook: %d, %s", code, printed)
			}
		})
	}
}
