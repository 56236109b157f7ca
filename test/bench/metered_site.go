package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// meteredSite is a simulated cloud with 50 ms per request, and supervisors whose records are in a file. A quarter of its
// instances have an image and a data volume, and all disks are declared as shared.
type meteredSite struct {
	size  cloudSize
	hosts []string
	cloud *novasim.Cloud
	// The supervisors and the commands reach the cloud at different addresses, so that each is counted alone.
	forSupervisors, forCommands *meter
	dir                         string
	records                     store.File
	// pids are the supervisors' processes, which stops end.
	pids  []int
	stops []func()
}

// patience is how long a step of a meteredSite may take.
const patience = 30 * time.Minute

func newMeteredSite(size cloudSize, cfg novasim.Config) (*meteredSite, error) {
	for n := range size.hosts {
		host, count := fmt.Sprint("compute-", n+1), size.instances
		if n == 0 {
			count += size.extra
		}
		cfg.Hosts = append(cfg.Hosts, host)
		cfg.Instances = append(cfg.Instances, novasim.Batch{Host: host, Count: count - count/4},
			novasim.Batch{Host: host, Count: count / 4, FromImage: true, DataVolume: true})
	}
	s := &meteredSite{size: size, hosts: cfg.Hosts, cloud: novasim.New(cfg)}
	err := s.changeHosts(size.hosts, novasim.HostChange{Storage: "ceph"})
	if err != nil {
		return nil, err
	}
	if s.dir, err = os.MkdirTemp("", "nova-evac-bench"); err != nil {
		return nil, err
	}
	s.cloud.SetAggregate(nova.Aggregate{Name: "ceph", Hosts: cfg.Hosts,
		Metadata: map[string]string{"nova-evac:shared_disks": "true"}})
	handler := api.New(s.cloud, api.Config{Latency: 50 * time.Millisecond})
	s.forSupervisors, s.forCommands = newMeter(handler), newMeter(handler)
	s.records = store.File{Path: filepath.Join(s.dir, "records")}
	return s, nil
}

func (s *meteredSite) close() {
	for _, stop := range s.stops {
		stop()
	}
	s.forSupervisors.Close()
	s.forCommands.Close()
	_ = os.RemoveAll(s.dir)
}

// supervise starts supervisors. Commands ask that of ctl1.
func (s *meteredSite) supervise(ctx context.Context, nodes ...string) error {
	for _, node := range nodes {
		stateDir := filepath.Join(s.dir, node)
		pid, stop, err := supervise(ctx, node, s.forSupervisors.URL, s.records.Path, stateDir, "--instance-monitor=no")
		if err != nil {
			return err
		}
		s.pids, s.stops = append(s.pids, pid), append(s.stops, stop)
		if err := lab.Wait(ctx, time.Minute, "the supervisor to answer", func(ctx context.Context) error {
			_, err := monitor(ctx, stateDir)
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

// measure returns the requests and the supervisors' usage while step runs.
func (s *meteredSite) measure(step func() error) (e expense, err error) {
	before, err := s.usage()
	if err != nil {
		return e, err
	}
	began := time.Now()
	if err := step(); err != nil {
		return e, err
	}
	after, err := s.usage()
	e.cost = cost{took: time.Since(began), cpu: after.cpu - before.cpu, memory: after.peak}
	e.requests, e.inARow = s.forSupervisors.since(began)
	return e, err
}

// usage returns the supervisors' CPU time in all, and the highest peak of their memory.
func (s *meteredSite) usage() (all usage, err error) {
	for _, pid := range s.pids {
		used, err := usageOf(pid)()
		if err != nil {
			return all, err
		}
		all.cpu, all.peak = all.cpu+used.cpu, max(all.peak, used.peak)
	}
	return all, nil
}

// command measures a command. Only status has a supervisor do its work, whose requests and CPU time then count.
func (s *meteredSite) command(ctx context.Context, args ...string) (expense, error) {
	const hasWarnings = 6
	where := []string{"--records", s.records.Path}
	if !slices.Contains([]string{"rehearse", "disarm", "arm"}, args[0]) { // these ask no supervisor
		where = append(where, "--state-dir", filepath.Join(s.dir, "ctl1"))
	}
	peak := peakFileIn(s.dir)
	words := peak.command(slices.Concat(args[:1], where, args[1:])...)
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Env = append(os.Environ(), credentials(s.forCommands.URL)...)
	began := time.Now()
	e, err := s.measure(func() error {
		out, err := cmd.CombinedOutput()
		if err != nil && cmd.ProcessState.ExitCode() != hasWarnings {
			return fmt.Errorf("%w: %.1000s", err, out)
		}
		return nil
	})
	if err != nil {
		return e, err
	}
	if args[0] != "status" {
		e.cpu = 0
		e.requests, e.inARow = s.forCommands.since(began)
	}
	kib, err := peak.read()
	e.cpu, e.memory = e.cpu+cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime(), float64(kib)/1024
	return e, err
}

// changeHosts changes the first hosts of the cloud.
func (s *meteredSite) changeHosts(count int, change novasim.HostChange) (err error) {
	for _, host := range s.hosts[:count] {
		err = errors.Join(err, s.cloud.ChangeHost(host, change))
	}
	return err
}

// holdFailedHosts disarms the cloud, and has its hosts fail. It returns when all their records say so.
func (s *meteredSite) holdFailedHosts(ctx context.Context) (expense, error) {
	if _, err := s.command(ctx, "disarm", "--until", "2h", "--reason", "bench"); err != nil {
		return expense{}, err
	}
	return s.measure(func() error {
		if err := s.changeHosts(s.size.failed, novasim.HostChange{Power: "off"}); err != nil {
			return err
		}
		for _, host := range s.hosts[:s.size.failed] {
			if _, _, err := store.NoteFenced(ctx, s.records, host, "", record.Stamp{At: time.Now()}); err != nil {
				return err
			}
		}
		return s.awaitRecords(ctx, "to be held", record.Record.OnHold)
	})
}

func (s *meteredSite) evacuateFailedHosts(ctx context.Context) (expense, error) {
	if _, err := s.command(ctx, "arm"); err != nil {
		return expense{}, err
	}
	return s.measure(func() error {
		return s.awaitCloud(ctx, func(r novasim.Report) bool { return r.Evacuated == s.size.failedInstances() })
	})
}

// verifyArrivals returns when the supervisors have seen every evacuated guest work.
func (s *meteredSite) verifyArrivals(ctx context.Context) (expense, error) {
	return s.measure(func() error {
		isFinished := func(r record.Record) bool { return !r.Unfinished() }
		if err := s.awaitRecords(ctx, "to be finished", isFinished); err != nil {
			return err
		}
		return lab.Wait(ctx, patience, "the verifications to end", func(ctx context.Context) error {
			values, err := s.records.VerificationValues(ctx)
			for key, value := range values {
				if v, err := verify.Parse(key, value); err != nil || v.Open() {
					return fmt.Errorf("%s: %.200s", key, value)
				}
			}
			return err
		})
	})
}

func (s *meteredSite) awaitRelease(ctx context.Context) error {
	return s.awaitRecords(ctx, "to be released", func(r record.Record) bool { return !r.HoldsGate() })
}

// returnFailedHosts boots the failed hosts. It returns when all guests run, and no host has a record.
func (s *meteredSite) returnFailedHosts(ctx context.Context) (expense, error) {
	return s.measure(func() error {
		if err := s.changeHosts(s.size.failed, novasim.HostChange{Power: "on"}); err != nil {
			return err
		}
		if err := s.awaitCloud(ctx, func(r novasim.Report) bool { return r.Running == r.Instances }); err != nil {
			return err
		}
		return s.awaitRecords(ctx, "to be gone", func(record.Record) bool { return false })
	})
}

// awaitCloud waits until the cloud has reached a state, and fails if it is harmed.
func (s *meteredSite) awaitCloud(ctx context.Context, isReached func(novasim.Report) bool) error {
	return lab.Wait(ctx, patience, "the guests to run", func(context.Context) error {
		r := s.cloud.Report()
		switch {
		case len(r.Breaches) > 0:
			return fmt.Errorf("%w: the cloud was harmed: %+v", lab.ErrNever, r.Breaches)
		case !isReached(r):
			return fmt.Errorf("%d of %d run", r.Running, r.Instances)
		}
		return nil
	})
}

// awaitRecords waits until isReached is true of each record.
func (s *meteredSite) awaitRecords(ctx context.Context, what string, isReached func(record.Record) bool) error {
	return lab.Wait(ctx, patience, "the records "+what, func(ctx context.Context) error {
		all, err := s.records.Query(ctx)
		for _, r := range all {
			if !isReached(r.Record) {
				return errors.New(r.Encode())
			}
		}
		return err
	})
}
