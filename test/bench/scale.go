package main

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
)

// scale measures what grows with an outage: a rehearsal's CPU time, and the findings in the CIB.
func scale(ctx context.Context) error {
	small, err := rehearsalCPU(ctx, 150)
	if err != nil {
		return err
	}
	large, err := rehearsalCPU(ctx, 1500)
	if err != nil {
		return err
	}
	tell("scale", "`rehearse` of a host with 1,500 instances, over one with 150",
		fmt.Sprintf("%.1f × the CPU: %.2f s and %.2f s", float64(large)/float64(small), large.Seconds(),
			small.Seconds()), "")
	return storedFindings(200, 50)
}

// rehearsalCPU returns the median CPU time of rehearsing the failure of one of 20 hosts.
func rehearsalCPU(ctx context.Context, instances int) (time.Duration, error) {
	dir, err := os.MkdirTemp("", "nova-evac-bench")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	var hosts []string
	for n := range 20 {
		hosts = append(hosts, fmt.Sprint("compute-", n+1))
	}
	url, stop, err := simulate(ctx, dir, "--hosts", strings.Join(hosts, ","),
		"--instances", fmt.Sprint("compute-1=", instances))
	if err != nil {
		return 0, err
	}
	defer stop()
	var times []time.Duration
	for range 5 {
		rehearse := exec.CommandContext(ctx, "bin/nova-evac", "rehearse", "--records", dir+"/records", "compute-1")
		rehearse.Env = append(os.Environ(), credentials(url)...)
		out, err := rehearse.CombinedOutput()
		if err != nil {
			return 0, fmt.Errorf("rehearse with %d instances: %w: %.500s", instances, err, out)
		}
		if !bytes.Contains(out, fmt.Appendf(nil, "%d of %[1]d instances", instances)) {
			return 0, fmt.Errorf("rehearse with %d instances: not all are back: %.500s", instances, out)
		}
		times = append(times, rehearse.ProcessState.UserTime()+rehearse.ProcessState.SystemTime())
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}

// storedFindings measures the values that the supervisors store if no guest of an outage writes to its volume.
func storedFindings(hosts, instances int) error {
	var values bytes.Buffer
	findings := 0
	for host := range hosts {
		name := fmt.Sprintf("compute-%d.example.org", host)
		v := verify.Verification{Host: name, Source: name, Since: time.Now()}
		for n := range instances {
			v.Results = append(v.Results, verify.Result{
				Evacuation: 1_000_000 + n*hosts + host, State: verify.NeedsLook, Cause: verify.NoWrites,
				Instance: uuid.New().String(), Name: fmt.Sprint("database-", n), Subject: uuid.New().String(),
				Host: fmt.Sprintf("compute-%d.example.org", hosts+n),
			})
		}
		value := v.Among(hosts).Encode()
		stored, err := verify.Parse(name, value)
		if err != nil {
			return err
		}
		values.WriteString(value)
		findings += stored.Count(verify.NeedsLook)
	}
	var compressed bytes.Buffer
	compressor := gzip.NewWriter(&compressed)
	if _, err := compressor.Write(values.Bytes()); err != nil {
		return err
	}
	if err := compressor.Close(); err != nil {
		return err
	}
	tell("scale", fmt.Sprintf("the stored findings of %d hosts with %d each", hosts, instances),
		fmt.Sprintf("%d KiB, %d KiB with gzip; %d of %d findings are counted", values.Len()>>10, compressed.Len()>>10,
			findings, hosts*instances), "128 KiB; all")
	return nil
}
