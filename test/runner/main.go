// Command runner runs a tier of test/parts.txt, from the root of the repository. It prints each result when it arrives,
// keeps all logs in bin/test-logs, and retries nothing. It exits with 1 if a part fails, and with 2 if it cannot begin.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

func main() {
	topic := flag.String("topic", "", "run only the parts of this topic")
	resume := flag.Bool("resume", false, "do not repeat the parts that have passed on this commit")
	flag.Parse()
	r, err := newRun(tier(flag.Arg(0)), *topic, *resume)
	if err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	hasPassed := r.runAll(ctx)
	stop()
	if !hasPassed {
		os.Exit(1)
	}
}

// run is one run of a tier.
type run struct {
	tier   tier
	parts  []part
	commit string // empty if the checkout differs from its commit
	resume bool
	logs   string // an absolute path
}

func newRun(t tier, topic string, resume bool) (*run, error) {
	r := &run{tier: t, commit: cleanCommit(), resume: resume}
	switch {
	case t != tierAll && (topic != "" || resume || t != tierTest && t != tierRelease):
		return nil, errors.New("usage: runner test | runner release | runner [-topic TOPIC] [-resume] all")
	case r.commit == "" && (resume || t == tierRelease):
		return nil, errors.New("the result has to be that of a commit, so this needs a git checkout without changes")
	case t == tierRelease && os.Geteuid() != 0:
		return nil, errors.New("the release test needs root")
	}
	parts, err := readParts(os.DirFS("."))
	if err != nil {
		return nil, err
	}
	if r.parts, err = choose(parts, t, topic); err != nil {
		return nil, err
	}
	if r.logs, err = filepath.Abs("bin/test-logs/" + time.Now().Format("20060102-150405-") + string(t)); err == nil {
		err = os.MkdirAll(r.logs, 0o755)
	}
	if err != nil {
		return nil, fmt.Errorf("make a directory for the logs: %w", err)
	}
	return r, nil
}

// cleanCommit returns the commit of a checkout without changes, and otherwise "".
func cleanCommit() string {
	changes, statusErr := exec.Command("git", "status", "--porcelain").Output()
	commit, err := exec.Command("git", "rev-parse", "--short=12", "HEAD").Output()
	if statusErr != nil || err != nil || len(changes) > 0 {
		return ""
	}
	return strings.TrimSpace(string(commit))
}

// runAll runs the parts, and reports whether the run has passed.
func (r *run) runAll(ctx context.Context) bool {
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	isCI, began := os.Getenv("CI") == "true", time.Now()
	fmt.Printf("%d parts; their logs are in %s\n", len(r.parts), r.logs)
	results := make([]result, len(r.parts))
	for n, p := range r.parts {
		results[n].part = p
	}
	var output sync.Mutex
	schedule(ctx, r.parts, func(n int, p part) {
		results[n] = r.runPart(ctx, n, p)
		output.Lock()
		defer output.Unlock()
		fmt.Println(results[n])
		if results[n].outcome != failed {
			return
		}
		if isCI { // its files are gone afterwards
			fmt.Print(results[n].log)
		} else {
			results[n].printFailure(os.Stdout)
		}
		if p.topic == prepare {
			abort()
		}
	})
	fmt.Printf("\n%.0f minutes on %s\n", time.Since(began).Minutes(), cmp.Or(r.commit, "uncommitted files"))
	return summarize(os.Stdout, results, isCI || r.tier == tierRelease)
}

func (r *run) runPart(ctx context.Context, n int, p part) result {
	files := filepath.Join(r.logs, p.String())
	// A mark says that the part has passed on a commit. Each tier has its own, because the steps differ.
	mark := fmt.Sprintf(".%s-passed-on-%s", p.tier, r.commit)
	if r.resume && p.topic != prepare {
		if marks, _ := filepath.Glob("bin/test-logs/*/" + p.String() + mark); marks != nil { // a bad pattern only repeats the part
			return result{part: p, outcome: passed, reason: "not repeated; see " + filepath.Dir(marks[0])}
		}
	}
	env := []string{
		// Seven characters: a lab's name has twelve at most, and "_nova" may follow.
		fmt.Sprintf("NOVA_EVAC_LAB=%.5s%02x", cmp.Or(os.Getenv("NOVA_EVAC_LAB"), strconv.Itoa(os.Getpid()%100000)), n),
		"NOVA_EVAC_FAILED_LOGS=" + cmp.Or(os.Getenv("NOVA_EVAC_FAILED_LOGS"), files),
	}
	if r.tier == tierRelease {
		env = append(env, "CI=true") // a test that lacks something fails: see suite.Lacks
	}
	ended := execute(ctx, p, files+".log", env...)
	switch {
	case ended.outcome != passed || r.commit == "":
	case cleanCommit() == r.commit:
		if err := os.WriteFile(files+mark, nil, 0o644); err != nil {
			ended.reason = "a resumed run would repeat it: " + err.Error()
		}
	case r.tier == tierRelease:
		ended.outcome, ended.reason = failed, "the checkout has changed during the run"
	}
	return ended
}
