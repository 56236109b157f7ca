package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/api"
	"github.com/nova-evac/nova-evac/test/support/older"
)

// withoutWait is release 0.5.0, whose example cuts a silent host's power at once.
const withoutWait = "46066508"

// failures are the modes of lab.Lab.Kill whose fencing silencePrice measures.
var failures = []struct{ mode, what, goal string }{
	{"power", "a host whose BMC reports the power as off", "2 s more"},
	{"hang", "a host that hangs", "about 50 s more"},
}

// silencePrice measures how much later a dead host is recorded because its BMC is asked first, with the real
// fence_ipmilan. It leaves the detection out, which is the same in both versions, and varies by three seconds.
func silencePrice(ctx context.Context) error {
	baseline, err := os.MkdirTemp("", "nova-evac-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(baseline)
	if err := older.Unpack(ctx, withoutWait, baseline); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "make", "-C", baseline, "build").CombinedOutput(); err != nil {
		return fmt.Errorf("build 0.5.0: %w: %s", err, out)
	}
	config := filepath.Join(baseline, "lab.crm")
	before, err := fencingTimes(ctx, baseline, config)
	if err != nil {
		return err
	}
	now, err := fencingTimes(ctx, "", config)
	if err != nil {
		return err
	}
	for n, f := range failures {
		tell("silence", "from the request for a fencing to the record of "+f.what,
			fmt.Sprintf("%.1f s, and %.1f s with 0.5.0", now[n].Seconds(), before[n].Seconds()), f.goal)
	}
	return nil
}

// fencingTimes returns a time for each of the failures. source is as in lab.Options, and config a file to write.
func fencingTimes(ctx context.Context, source, config string) (all []time.Duration, err error) {
	example, err := os.ReadFile(filepath.Join(source, "crm-examples/nova-evac.crm"))
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(config, []byte(lab.ExampleWithIPMI(string(example), lab.Novasim, 3)), 0o600); err != nil {
		return nil, err
	}
	l, err := lab.Up(ctx, lab.Options{Source: source, Config: config, IPMI: true})
	if err != nil {
		return nil, err
	}
	defer func() { _ = l.Down() }()
	s := site{l, api.Client{URL: l.CloudURL(), HTTP: l.HTTP()}}
	for n, f := range failures {
		host, failed := fmt.Sprintf("compute-%d", n+1), time.Now()
		if err := s.Kill(ctx, host, f.mode); err != nil {
			return nil, err
		}
		times, err := s.awaitRecord(ctx, host, failed)
		if err != nil {
			return nil, err
		}
		all = append(all, times.recorded-times.fencing)
	}
	return all, nil
}
