package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// failures are the modes of lab.Lab.Kill whose fencing silencePrice measures.
var failures = []struct{ mode, what, goal string }{
	{"power", "a host whose BMC reports the power as off", "2 s"},
	{"hang", "a host that hangs", "55 s"},
}

// silencePrice measures how long the fencing of a dead host takes if its BMC is asked first, with the real
// fence_ipmilan. It leaves the detection out, which varies by three seconds.
func silencePrice(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "nova-evac-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	times, err := fencingTimes(ctx, filepath.Join(dir, "lab.crm"))
	if err != nil {
		return err
	}
	for n, f := range failures {
		tell("silence", "from the request for a fencing to the record of "+f.what,
			fmt.Sprintf("%.1f s", times[n].Seconds()), f.goal)
	}
	return nil
}

// fencingTimes returns a time for each of the failures. config is a file to write.
func fencingTimes(ctx context.Context, config string) (all []time.Duration, err error) {
	example, err := os.ReadFile("crm-examples/nova-evac.crm")
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(config, []byte(lab.ExampleWithIPMI(string(example), lab.Novasim, 3)), 0o600); err != nil {
		return nil, err
	}
	l, err := lab.Up(ctx, lab.Options{Config: config, IPMI: true})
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
