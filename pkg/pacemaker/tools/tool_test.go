package tools

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestAToolsFailureIsOneLine(t *testing.T) {
	for _, c := range []struct {
		name, script string
		code         int
		want         string
	}{
		{"success", "echo fine", 0, ""},
		{"a code", "echo 'no such object' >&2; echo more >&2; exit 105", 105, "sh: exit status 105: no such object"},
		{"a code without a message", "exit 1", 1, "sh: exit status 1"},
		{"no connection", "exit 102", 102, "sh: exit status 102: not connected to the cluster: Pacemaker is not running " +
			"here, or no controller has connected to this remote node"},
		{"no connection, with a message", "echo refused >&2; exit 102", 102, "sh: exit status 102: refused"},
		{"no answer", "exec sleep 60", -1, "sh: no answer within 200ms"},
	} {
		t.Run(c.name, func(t *testing.T) {
			limit := time.Minute
			if c.code == -1 {
				limit = 200 * time.Millisecond
			}
			out, code, err := Run(t.Context(), limit, "sh", "-c", c.script)
			said := ""
			if err != nil {
				said = err.Error()
			}
			if code != c.code || said != c.want || c.code == 0 && string(out) != "fine\n" {
				t.Errorf("%q, %d, %v", out, code, err)
			}
		})
	}
	if _, code, err := Run(t.Context(), 0, "there-is-no-such-tool"); code != -1 || err == nil {
		t.Error(code, err)
	}
}

func TestAMachineWithoutPacemakerIsToldFromAFailure(t *testing.T) {
	for script, away := range map[string]bool{"exit 0": false, "exit 102": true, "exit 4": true, "exit 105": false} {
		if _, _, err := Run(t.Context(), 0, "sh", "-c", script); Away(err) != away {
			t.Errorf("%s: %v", script, err)
		}
	}
	if _, _, err := Run(t.Context(), 0, "there-is-no-such-tool"); !Away(err) {
		t.Error(err)
	}
}

func TestAnInterruptedToolIsNotOneThatIsSilent(t *testing.T) {
	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	for _, c := range []struct {
		name string
		ctx  context.Context
		left time.Duration // the rest of the caller's time
		want string
	}{
		{"interrupted", interrupted, time.Minute, `^sh: interrupted$`},
		{"its caller's time is over", t.Context(), time.Second, `^sh: no answer within (1s|\d+ms)$`}, // what is left of a second
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(c.ctx, c.left)
			defer cancel()
			if _, _, err := Run(ctx, time.Hour, "sh", "-c", "exec sleep 600"); err == nil || !regexp.MustCompile(c.want).MatchString(err.Error()) {
				t.Error(err)
			}
		})
	}
}

func TestNoSecretIsPassedOn(t *testing.T) {
	t.Setenv("OS_PASSWORD", "secret")
	t.Setenv("OCF_RESKEY_password", "secret")
	t.Setenv("CIB_file", "/tmp/cib.xml")
	out, _, err := Run(t.Context(), 0, "env")
	if err != nil || strings.Contains(string(out), "secret") || !strings.Contains(string(out), "CIB_file=/tmp/cib.xml") {
		t.Errorf("%s %v", out, err)
	}
}

func TestCrmVerifysFindingsAreLines(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for _, c := range []struct {
		name, script string
		findings     []string
		fails        bool
	}{
		{"none", "exit 0", nil, false},
		{"some", "echo ' warning: a' >&2; echo 'error: b' >&2; exit 78", []string{"warning: a", "error: b", "crm_verify: not valid"}, false},
		{"none that it tells of", "exit 78", []string{"crm_verify: not valid"}, false},
		{"it does not work", "echo 'no such file' >&2; exit 66", nil, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			if err := os.WriteFile(filepath.Join(dir, "crm_verify"), []byte("#!/bin/sh\n"+c.script+"\n"), 0o700); err != nil {
				t.Fatal(err)
			}
			findings, err := Verify(t.Context(), "cib.xml")
			if !slices.Equal(findings, c.findings) || (err != nil) != c.fails {
				t.Errorf("%q, %v", findings, err)
			}
		})
	}
}

func TestTheEnvironmentOfAFenceAgent(t *testing.T) {
	for name, want := range map[string]bool{"REQUESTS_CA_BUNDLE": true, "OS_PASSWORD": false, "OCF_RESKEY_password": false} {
		t.Setenv(name, "set")
		if _, _, code := RunAgent(t.Context(), Timeout, "sh", "printenv "+name); (code == 0) != want {
			t.Errorf("printenv %s exits with %d", name, code)
		}
	}
}

func TestAFenceAgentRunsAsUnderTheFencer(t *testing.T) {
	t.Setenv("PCMK_service", "pacemaker-execd")
	if out, _, _ := RunAgent(t.Context(), Timeout, "sh", "printenv PCMK_service"); string(out) != "pacemaker-fenced\n" {
		t.Errorf("PCMK_service: got %q, want pacemaker-fenced", out)
	}
}
