package resource

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestTheAgentSetsTheAttributeAndNeverWaits(t *testing.T) {
	dir, attribute := t.TempDir(), "none"
	held, unknown := "", error(nil)
	gate := GateAgent{
		Check: func(_ context.Context, host string) (string, error) {
			if host != "compute-1" {
				t.Errorf("asked for %s", host)
			}
			return held, unknown
		},
		Parameters: map[string]string{"host": "compute-1", "state_dir": dir},
		Update:     func(_ context.Context, value string) error { attribute = value; return nil },
		Attest:     func(context.Context, bool) error { return nil },
		Stdout:     &bytes.Buffer{}, Stderr: &bytes.Buffer{},
	}
	for n, step := range []struct {
		action    string
		held      string
		unknown   error
		code      int
		attribute string
	}{
		{"monitor", "", nil, NotRunning, "none"},
		{"start", "", errors.New("nobody answers"), Success, "closed"},
		{"monitor", "3 instances", nil, Success, "closed"},
		{"monitor", "", nil, Success, "open"},
		{"monitor", "", errors.New("nobody answers"), Success, "open"}, // a nova-compute that runs is left running
		{"monitor", "3 instances", nil, Success, "closed"},
		{"stop", "", nil, Success, ""},
		{"stop", "", nil, Success, ""},
		{"monitor", "", nil, NotRunning, ""},
		{"start", "", nil, Success, "open"},
		{"promote", "", nil, Unimplemented, "open"},
	} {
		held, unknown = step.held, step.unknown
		if code := gate.Run(t.Context(), []string{step.action}); code != step.code || attribute != step.attribute {
			t.Errorf("step %d, %s: exit code %d, attribute %q", n, step.action, code, attribute)
		}
	}
}

func TestTheAgentAttestsOnlyAfterALook(t *testing.T) {
	dir := t.TempDir()
	var stderr bytes.Buffer
	held, unknown := "", error(nil)
	var attested []bool
	trouble := error(nil)
	gate := GateAgent{
		Check:      func(context.Context, string) (string, error) { return held, unknown },
		Parameters: map[string]string{"state_dir": dir},
		Update:     func(context.Context, string) error { return nil },
		Attest:     func(_ context.Context, holds bool) error { attested = append(attested, holds); return trouble },
		Stdout:     &bytes.Buffer{}, Stderr: &stderr,
	}
	away := errors.New("nobody answers")
	for n, step := range []struct {
		action  string
		held    string
		unknown error
		trouble error
		want    []bool
	}{
		{"monitor", "3 instances", nil, nil, nil}, // the agent is not started
		{"start", "", away, nil, nil},             // the gate closes without an answer, and attests nothing
		{"monitor", "3 instances", nil, nil, []bool{true}},
		{"monitor", "3 instances", nil, nil, []bool{true}}, // each monitor proves anew that the gate lives
		{"monitor", "", away, nil, nil},
		{"start", "3 instances", nil, nil, []bool{true}},
		{"monitor", "3 instances", nil, errors.New("attrd is away"), []bool{true}},
		{"monitor", "", nil, nil, []bool{false}},
		{"monitor", "3 instances", nil, nil, []bool{false}}, // it has been open in this boot, so guests may be running
	} {
		held, unknown, trouble, attested = step.held, step.unknown, step.trouble, nil
		stderr.Reset()
		code, want := gate.Run(t.Context(), []string{step.action}), Success
		if n == 0 {
			want = NotRunning
		}
		if code != want || !slices.Equal(attested, step.want) {
			t.Errorf("step %d, %s: exit code %d, attested %v", n, step.action, code, attested)
		}
		if step.trouble != nil && !strings.Contains(stderr.String(), "WARNING: "+step.trouble.Error()) {
			t.Errorf("step %d: it says %q", n, &stderr)
		}
	}
}
