package tools

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestNoShellReadsACommand(t *testing.T) {
	for text, want := range map[string][]string{
		"":                               nil,
		"/bin/true":                      {"/bin/true"},
		" /sbin/lock  add $HOST; reboot": {"/sbin/lock", "add", "$HOST;", "reboot"},
	} {
		if line, err := ParseLine(text); err != nil || !slices.Equal(line, want) {
			t.Errorf("%q: %q, %v", text, line, err)
		}
	}
	if line, err := ParseLine("lock add"); err == nil || line != nil {
		t.Errorf("%q is found somewhere in PATH", line)
	}
}

func TestAProgramHasToBeThere(t *testing.T) {
	file := filepath.Join(t.TempDir(), "script")
	if err := (Line{file}).Check(); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("one that is missing: %v", err)
	}
	if err := os.WriteFile(file, []byte("#!/bin/sh\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := (Line{file}).Check(); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("one that cannot be run: %v", err)
	}
	for _, line := range []Line{nil, {"/bin/sh"}} {
		if err := line.Check(); err != nil {
			t.Errorf("%q: %v", line, err)
		}
	}
}

func TestAProgramIsToldWhatItIsAbout(t *testing.T) {
	t.Setenv("OS_PASSWORD", "hunter2")
	for script, want := range map[string]string{
		`[ "$HOST" = compute-1 ] && [ -z "$OS_PASSWORD" ]`:  "",
		`echo begun; echo "no monitor answers" >&2; exit 3`: "/bin/sh: exit status 3: no monitor answers",
		`exit 1`:     "/bin/sh: exit status 1",
		`sleep 60 &`: "", // sleep goes on, and Run does not wait for it
	} {
		text := ""
		if _, err := (Line{"/bin/sh", "-c", script}).Run(t.Context(), time.Minute, "HOST=compute-1"); err != nil {
			text = err.Error()
		}
		if text != want {
			t.Errorf("%s: %q, want %q", script, text, want)
		}
	}
}

func TestAProgramEndsWithAllThatItHasStarted(t *testing.T) {
	for _, c := range []struct {
		name, want string
		limit      time.Duration
		patience   time.Duration // the time that the caller gives
	}{
		{"when its time is over", "it did not end within 3s: waiting", 3 * time.Second, time.Hour},
		{"when it is not wanted any more", "interrupted", time.Hour, 300 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.patience)
			defer cancel()
			// The script's child holds the fifo open for as long as it lives.
			fifo := filepath.Join(t.TempDir(), "fifo")
			began := time.Now()
			_, err := (Line{"/bin/sh", "-c", "mkfifo $FIFO; echo waiting; (sleep 600; :) <>$FIFO; :"}).Run(ctx, c.limit, "FIFO="+fifo)
			if err == nil || !strings.HasSuffix(err.Error(), c.want) {
				t.Errorf("%v", err)
			}
			if took := time.Since(began); took > 5*time.Minute {
				t.Errorf("it took %v", took)
			}
			for until := time.Now().Add(time.Minute); held(t, fifo); time.Sleep(10 * time.Millisecond) {
				if time.Now().After(until) {
					t.Fatal("its child lives")
				}
			}
		})
	}
}

// held reports whether a process has a fifo open.
func held(t *testing.T, fifo string) bool {
	t.Helper()
	open, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(open, func(fd string) bool { to, _ := os.Readlink(fd); return to == fifo })
}
