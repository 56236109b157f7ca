package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/nova-evac/nova-evac/test/support/promise"
)

func TestTheTableNamesWhatExists(t *testing.T) {
	t.Chdir("../..")
	parts, err := readParts(os.DirFS("."))
	if err != nil {
		t.Fatal(err)
	}
	e2e := contents(t, "test/e2e/*.go") + contents(t, "test/e2e/plane/*.go")
	sources := map[place]string{inCheck: contents(t, "test/check.sh"), inE2E: e2e, inDebian13: e2e,
		inSite: contents(t, "test/site/*.go")}
	for _, p := range parts {
		wanted := []string{"\nfunc " + p.name + "("}
		if p.place == inCheck {
			wanted = []string{"\n" + p.name + ")"}
		}
		for _, step := range p.steps {
			wanted = append(wanted, `"`+strings.ReplaceAll(step, "_", " "))
		}
		for _, text := range wanted {
			if !strings.Contains(sources[p.place], text) {
				t.Errorf("%s: its source lacks %q", p, text)
			}
		}
	}
}

func contents(t *testing.T, pattern string) (all string) {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		all += string(text)
	}
	return all
}

func TestChoose(t *testing.T) {
	parts, err := readParts(fstest.MapFS{
		tablePath: {Data: []byte(`
			test    prepare 1 alone check  compile
			test    nova    1 heavy e2e    TestA: one step; another
			release network 1 heavy e2e-13 TestB
			never   nova    ? heavy e2e    TestC`)},
		"test/e2e/a_test.go": {Data: []byte("func TestA(t *testing.T)\nfunc TestB(t *testing.T)\nfunc TestC(t *testing.T)\n" +
			"func TestMain(m *testing.M)")},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		tier        tier
		topic, want string
	}{
		{tierTest, "", "compile [], e2e.TestA [one_step another]"},
		{tierRelease, "", "compile [], e2e.TestA [one_step another], e2e-13.TestB []"},
		{tierAll, "", "compile [], e2e-13.TestB [], e2e.TestA [], e2e.TestB []"},
		{tierAll, "network", "compile [], e2e-13.TestB []"},
		{tierAll, "net", `there is no topic "net", only network, nova, prepare, unlisted`},
	} {
		chosen, err := choose(parts, tt.tier, tt.topic)
		var names []string
		for _, p := range chosen {
			names = append(names, fmt.Sprint(p, p.steps))
		}
		if err != nil {
			names = append(names, err.Error())
		}
		if got := strings.Join(names, ", "); got != tt.want {
			t.Errorf("tier %s, topic %q: got %s, want %s", tt.tier, tt.topic, got, tt.want)
		}
	}
}

func TestBadRowsAreRefused(t *testing.T) {
	for _, row := range []string{"test nova 1 heavy e2e", "tests nova 1 heavy e2e TestA", "test nova 1 big e2e TestA",
		"test nova 1 heavy lab TestA", "test nova 1 heavy e2e TestA: one;"} {
		_, err := readParts(fstest.MapFS{tablePath: {Data: []byte("# head\r\n" + row)}})
		if err == nil || !strings.HasPrefix(err.Error(), tablePath+":2: ") {
			t.Errorf("%s: want an error with its line, got %v", row, err)
		}
	}
}

func TestScheduleKeepsItsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var parts []part
		for _, l := range []load{alone, heavy, heavy, light, light, light, light, heavy, heavy, heavy, alone, light} {
			parts = append(parts, part{load: l})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute+time.Second)
		defer cancel()
		began, starts := time.Now(), slices.Repeat([]float64{-1}, len(parts))
		schedule(ctx, parts, func(n int, _ part) {
			starts[n] = time.Since(began).Minutes()
			time.Sleep(time.Minute)
		})
		if want := []float64{0, 1, 1, 1, 1, 1, 2, 2, 2, 3, 4, -1}; !slices.Equal(starts, want) {
			t.Errorf("the parts start at the minutes %v, want %v", starts, want)
		}
	})
}

func TestSchedulePreparesSideBySideAndBeforeAllElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parts := []part{{topic: prepare, load: heavy}, {topic: prepare, load: heavy}, {load: light}}
		began, starts := time.Now(), make([]float64, len(parts))
		schedule(t.Context(), parts, func(n int, _ part) {
			starts[n] = time.Since(began).Minutes()
			time.Sleep(time.Duration(len(parts)-n) * time.Minute)
		})
		if want := []float64{0, 0, 3}; !slices.Equal(starts, want) {
			t.Errorf("the parts start at the minutes %v, want %v", starts, want)
		}
	})
}

func TestJudge(t *testing.T) {
	check, lab := part{place: inCheck}, part{place: inE2E, name: "TestA", steps: []string{"one"}}
	const whole = "--- PASS: TestA (1s)\n    --- PASS: TestA/one_step (1s)"
	for _, tt := range []struct {
		name string
		part part
		log  string
		exit int
		want outcome
	}{
		{"a check passes", check, "", 0, passed},
		{"a check lacks a tool", check, "it needs gcc", exitLeftOut, leftOut},
		{"a lab passes", lab, whole, 0, passed},
		{"the exit code decides", lab, whole, 1, failed},
		{"a step was renamed", lab, "--- PASS: TestA (1s)", 0, failed},
		{"a test was renamed", part{place: inE2E, name: "TestB"}, "no tests to run\nPASS", 0, failed},
		{"a lab is skipped", lab, "--- SKIP: TestA (0s)", 0, leftOut},
	} {
		err := exec.Command("sh", "-c", fmt.Sprint("exit ", tt.exit)).Run()
		if got, reason := judge(tt.part, tt.log, err); got != tt.want {
			t.Errorf("%s: got %s (%s), want %s", tt.name, got, reason, tt.want)
		}
	}
}

func TestSummarize(t *testing.T) {
	for _, tt := range []struct {
		outcome                outcome
		mustBeComplete, passes bool
	}{{passed, true, true}, {leftOut, false, true}, {leftOut, true, false}, {failed, false, false}, {notStarted, false, false}} {
		var out strings.Builder
		results := []result{{outcome: passed, log: "a_test.go:1: " + promise.Marker + "an alert: 5 s\n"}, {outcome: tt.outcome}}
		if summarize(&out, results, tt.mustBeComplete) != tt.passes || !strings.HasPrefix(out.String(), "an alert: 5 s") {
			t.Errorf("want the promised time and %+v, got:\n%s", tt, &out)
		}
	}
}

// newCheckout enters a repository whose table has these checks. Each of them notes its name in bin/ran.
func newCheckout(t *testing.T, checks ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	const script = `mkdir bin test; echo bin >.gitignore
		printf 'test code 0 alone check %s\n' "$@" >test/parts.txt
		printf '%s\n' '#!/bin/sh' 'echo $1 | tee -a bin/ran; case $1 in fails) exit 1;; edits) touch new;; esac' >test/check.sh
		chmod +x test/check.sh
		git init; git add .; git -c user.name=test -c user.email=test@example.org commit --no-gpg-sign --message test`
	if out, err := exec.Command("sh", append([]string{"-ec", script, "sh"}, checks...)...).CombinedOutput(); err != nil {
		t.Fatalf("make a checkout: %v\n%s", err, out)
	}
}

func TestResumeRepeatsOnlyFailures(t *testing.T) {
	newCheckout(t, "fails", "passes")
	for _, resume := range []bool{false, true} {
		r, err := newRun(tierAll, "", resume)
		if err != nil {
			t.Fatal(err)
		}
		if r.runAll(t.Context()) || contents(t, r.logs+"/fails.log") != "fails\n" {
			t.Error("the run has passed, or has not kept the log of its failure")
		}
	}
	if got, want := contents(t, "bin/ran"), "fails\npasses\nfails\n"; got != want {
		t.Errorf("these have run: %q, want %q", got, want)
	}
}

func TestReleaseNeedsOneCommit(t *testing.T) {
	newCheckout(t, "edits")
	r, err := newRun(tierTest, "", false) // the release's tier would need root
	if err != nil {
		t.Fatal(err)
	}
	if r.tier = tierRelease; r.runAll(t.Context()) {
		t.Error("the run has passed although the checkout has changed")
	}
	if _, err := newRun(tierRelease, "", false); err == nil || !strings.Contains(err.Error(), "without changes") {
		t.Errorf("want a refusal of the changed checkout, got %v", err)
	}
}
