package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// told has the parts of a report that the test reads.
type told struct {
	Counts struct {
		Instances, Back, Retries, Failures, Takeovers int
	}
	Downtime struct {
		Counted int `json:"counted"`
	}
	Instances []struct {
		ID           string
		State        string
		Downtime     float64 `json:"downtime_seconds"`
		Verification struct{ State string }
		Outage       struct {
			Min float64 `json:"min_seconds"`
			Max float64 `json:"max_seconds"`
		}
		Attempts []struct {
			Request string `json:"request_id"`
			Why     string
		}
	}
	Events []struct{ Event, What string }
	Lacks  []string
}

// reportOf runs `nova-evac report`, and returns what it prints.
func reportOf(t *testing.T, env []string, args ...string) (code int, out []byte) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self)
	cmd.Args = append([]string{"nova-evac", "report"}, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err = cmd.Output()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	if exit != nil {
		out = append(out, exit.Stderr...)
	}
	return cmd.ProcessState.ExitCode(), out
}

func TestTheReportAgreesWithTheTruthAfterATakeover(t *testing.T) {
	t.Parallel()
	cloud := novasim.New(novasim.Config{Hosts: []string{"compute-1", "compute-2", "compute-3"},
		RebuildTime: 2 * time.Second, SettleTime: time.Millisecond,
		ServiceDownTime: 100 * time.Millisecond, Instances: []novasim.Batch{{Count: 16, Host: "compute-1"}}})
	server := httptest.NewServer(api.New(cloud, api.Config{}))
	defer server.Close()
	const fault = "libvirtError: internal error: qemu unexpectedly closed the monitor"
	message := fault
	if err := cloud.ChangeHost("compute-2", novasim.HostChange{Fail: &message, FailCount: 1}); err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	recordStore := store.File{Path: filepath.Join(dir, "r")}
	env := []string{"OS_AUTH_URL=" + server.URL + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin"}
	args := []string{"--max-in-flight", "4", "--api-timeout", "3"}
	ctl1 := startSupervisor(t, env, recordStore, filepath.Join(dir, "ctl1"), "ctl1", args...)

	if err := cloud.ChangeHost("compute-1", novasim.HostChange{Power: "off"}); err != nil {
		t.Fatal(err)
	}
	if _, err := recordStore.Create(t.Context(), record.NewlyFenced("compute-1", "", record.Stamp{At: time.Now(), By: machine()})); err != nil {
		t.Fatal(err)
	}
	awaitRecord(t, recordStore, func(r record.Record) bool { return r.Owner == "ctl1" })
	startSupervisor(t, env, recordStore, filepath.Join(dir, "ctl2"), "ctl2", args...)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	if r, reached := cloud.Wait(ctx, func(r novasim.Report) bool { return r.Evacuated >= 5 }); !reached {
		t.Fatalf("%+v", r)
	}
	if err := ctl1.Kill(); err != nil {
		t.Fatal(err)
	}
	awaitRecord(t, recordStore, func(r record.Record) bool { return r.Phase == record.Evacuated })

	truth := map[string]time.Duration{}
	for _, i := range cloud.State().Instances {
		truth[i.ID] = i.Up.Sub(i.Down)
	}
	for name, stateDir := range map[string]string{"with the journal of the one that has taken it over": "ctl2", "with no journal": "none"} {
		t.Run(name, func(t *testing.T) {
			code, out := reportOf(t, env, "--records", recordStore.Path, "--state-dir", filepath.Join(dir, stateDir), "--output", "json", "compute-1")
			var r told
			if err := json.Unmarshal(out, &r); err != nil || code != exitDone {
				t.Fatalf("%d, %v: %s", code, err, out)
			}
			if c := r.Counts; c.Instances != 16 || c.Back != 16 || c.Failures != 1 || c.Retries != 1 || r.Downtime.Counted != 16 {
				t.Errorf("%+v, %+v", c, r.Downtime)
			}
			// The stamps of the record and of Nova are a moment later than the events themselves.
			const late = 50 * time.Millisecond
			for _, i := range r.Instances {
				down := time.Duration(i.Downtime * float64(time.Second))
				if off := (down - truth[i.ID]).Abs(); off > time.Second+late {
					t.Errorf("%s was down for %v, and the report says %v", i.ID, truth[i.ID], down)
				}
				if o := i.Outage; truth[i.ID].Seconds() < o.Min || truth[i.ID].Seconds() > o.Max || i.Verification.State != "working" && i.Verification.State != "starting" {
					t.Errorf("%s was down for %v: %+v", i.ID, truth[i.ID], i)
				}
				for n, a := range i.Attempts {
					if a.Request == "" || n < len(i.Attempts)-1 && a.Why != fault {
						t.Errorf("%+v", a)
					}
				}
			}
			lacks := slices.ContainsFunc(r.Lacks, func(l string) bool { return strings.Contains(l, "no journal of this fencing") })
			switch {
			case stateDir == "none" && (r.Counts.Takeovers != 0 || !lacks):
				t.Errorf("it does not say what it lacks: %q", r.Lacks)
			case stateDir == "ctl2" && (r.Counts.Takeovers != 1 || len(r.Lacks) > 0):
				t.Errorf("%d takeovers; it lacks %q", r.Counts.Takeovers, r.Lacks)
			}
		})
	}

	code, out := reportOf(t, env, "--records", recordStore.Path, "--state-dir", filepath.Join(dir, "ctl2"), "compute-1")
	if code != exitDone || !strings.Contains(string(out), "ctl2 took over from ctl1") || !strings.Contains(string(out), "failed on compute-2: "+fault) {
		t.Errorf("%d, %s", code, out)
	}
	code, out = reportOf(t, env, "--records", recordStore.Path, "--state-dir", filepath.Join(dir, "ctl2"), "--output", "html", "--gen", "1", "compute-1")
	if code != exitDone || strings.Count(string(out), `<div class="row">`) != 16 {
		t.Errorf("%d, %s", code, out)
	}
	code, out = reportOf(t, env, "--records", recordStore.Path, "--state-dir", filepath.Join(dir, "ctl2"), "--gen", "2", "compute-1")
	if code != exitFailed || !strings.Contains(string(out), "generation 2 is unknown here; known generations: 1") {
		t.Errorf("%d, %s", code, out)
	}
}
