package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/supervisor/control"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// controllers starts the three supervisors, and gives their processes by their state_dirs.
func controllers(ctx context.Context, dir, url, records string,
	more ...string) (pids map[string]int, stop func(), err error) {
	pids = map[string]int{}
	var stops []func()
	stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
	for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
		stateDir := filepath.Join(dir, node)
		pid, end, err := supervise(ctx, node, url, records, stateDir, more...)
		if err != nil {
			stop()
			return nil, nil, err
		}
		pids[stateDir], stops = pid, append(stops, end)
	}
	err = lab.Wait(ctx, 20*time.Second, "the supervisors to answer", func(ctx context.Context) error {
		for stateDir := range pids {
			if _, err := monitor(ctx, stateDir); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		stop()
	}
	return pids, stop, err
}

// monitor asks a supervisor what the agent's monitor asks, and returns how long the answer took.
func monitor(ctx context.Context, stateDir string) (time.Duration, error) {
	began := time.Now()
	answer, err := control.Call(ctx, control.Socket(stateDir), control.Request{Op: control.OpMonitor})
	if err == nil && !answer.OK {
		err = errors.New(answer.Error)
	}
	return time.Since(began), err
}

// idleTime is how long a supervisor is watched that has nothing to do.
const idleTime = time.Minute

// idle measures a supervisor that has nothing to do.
func idle(ctx context.Context, part string, used func() (usage, error)) error {
	before, err := used()
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(idleTime):
	}
	after, err := used()
	if err != nil {
		return err
	}
	processes := "starts no process"
	if after.faults != before.faults {
		processes = "**starts processes**"
	}
	tell(part, "an idle supervisor, for one minute", fmt.Sprintf("%s; %.2f%% of a CPU; %.1f MB of private memory, %.1f MB resident",
		processes, 100*(after.cpu-before.cpu).Seconds()/idleTime.Seconds(), after.own, after.memory), "no process; 15 MB private")
	return nil
}

// supervisors measures the supervisors of three controllers: idle, and from a host's record
// to the first request for it.
func supervisors(ctx context.Context) error {
	dir, err := os.MkdirTemp("", "nova-evac-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var dead, names []string
	args := []string{"--rebuild-time", "100ms"}
	for n := range 10 {
		dead = append(dead, fmt.Sprintf("dead-%d", n+1))
		names = append(names, dead[n], fmt.Sprintf("alive-%da", n), fmt.Sprintf("alive-%db", n))
		args = append(args, "--instances", dead[n]+"=1")
	}
	url, stop, err := simulate(ctx, dir, append(args, "--hosts", strings.Join(names, ","))...)
	if err != nil {
		return err
	}
	defer stop()
	cloud, records := api.Client{URL: url}, store.File{Path: filepath.Join(dir, "records")}
	// Without a cluster nobody can tell whether another host is dying, and the guard would wait.
	pids, stop, err := controllers(ctx, dir, url, records.Path, "--storm-share", "100")
	if err != nil {
		return err
	}
	defer stop()
	if err := idle(ctx, "supervisors", usageOf(pids[filepath.Join(dir, "ctl1")])); err != nil {
		return err
	}
	var samples []sample
	for _, host := range dead {
		before, err := cloud.Requests(ctx)
		if err != nil {
			return err
		}
		recorded, err := die(ctx, cloud, records, host)
		if err != nil {
			return err
		}
		// The next host dies on an idle cluster.
		if err := lab.Wait(ctx, time.Minute, host+" to be done with", func(ctx context.Context) error {
			all, err := records.Query(ctx)
			if r, _ := store.Find(all, host); err == nil && (r.Unfinished() || r.Owner != "") {
				return errors.New(r.Encode())
			}
			return err
		}); err != nil {
			return err
		}
		first, err := firstRequest(ctx, cloud, before, recorded)
		if err != nil {
			return err
		}
		samples = append(samples, first)
	}
	report("supervisors", "from the record to the first request", "", samples)
	return nil
}

// slowRequest is the time of each request to a slow API. It dwarfs all other work, and is just below the time after which
// a read is hedged.
const slowRequest = 2500 * time.Millisecond

// slowAPI counts the requests that follow one another between a host's record and the first request for an instance.
// The host is new, so that Nova's empty lists of its migrations have to be confirmed.
func slowAPI(ctx context.Context) error {
	for _, c := range []struct {
		what       string
		forcedDown bool
	}{{"requests in a row before the first evacuation", true}, {"the same, if the hook has not reached Nova", false}} {
		first, err := firstRequestOnSlowAPI(ctx, c.forcedDown)
		if err != nil {
			return err
		}
		tell("slow", c.what, fmt.Sprint(int(first/slowRequest)-1), "8") // the evacuation is timed by its effect
	}
	return nil
}

func firstRequestOnSlowAPI(ctx context.Context, forcedDown bool) (time.Duration, error) {
	const host = "compute-1"
	dir, err := os.MkdirTemp("", "nova-evac-bench")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	url, stop, err := simulate(ctx, dir, "--hosts", host+",compute-2,compute-3", "--instances", host+"=4")
	if err != nil {
		return 0, err
	}
	defer stop()
	cloud, records := api.Client{URL: url}, store.File{Path: filepath.Join(dir, "records")}
	if _, err := cloud.AddInstances(ctx, novasim.Batch{Host: host, Count: 1, FromImage: true}); err != nil {
		return 0, err
	}
	if _, stop, err = controllers(ctx, dir, url, records.Path, "--storm-share", "100",
		"--local-disks", "evacuate"); err != nil {
		return 0, err
	}
	defer stop()
	var before api.Requests
	if err := lab.Wait(ctx, time.Minute, "the supervisors to log in", func(ctx context.Context) (err error) {
		if before, err = cloud.Requests(ctx); err == nil && before.Counts["version"] < 3 {
			err = fmt.Errorf("%v", before.Counts)
		}
		return err
	}); err != nil {
		return 0, err
	}
	if _, err := cloud.AddFault(ctx, api.Fault{Latency: slowRequest.String()}); err != nil {
		return 0, err
	}
	recorded, err := die(ctx, cloud, records, host)
	if err == nil && forcedDown { // before the first list of services is answered
		err = cloud.SetService(ctx, host, nova.Down(""))
	}
	if err != nil {
		return 0, err
	}
	if _, err := cloud.WaitEvacuated(ctx, 1, 2*time.Minute); err != nil {
		return 0, err
	}
	first, err := firstRequest(ctx, cloud, before, recorded)
	return first.wall, err
}

// calm is how long after the last change a supervisor is idle again. It renews its attributes within a minute.
const calm = 75 * time.Second

// onCluster measures the supervisor of ctl1 on the lab's idle cluster.
func onCluster(ctx context.Context, l *lab.Lab) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(calm):
	}
	return idle(ctx, "cluster", func() (usage, error) {
		pid, err := l.Supervisor(ctx, "ctl1")
		if err != nil {
			return usage{}, err
		}
		text, err := l.Exec(ctx, "ctl1", "cat", "/proc/"+pid+"/stat", "/proc/"+pid+"/status")
		if err != nil {
			return usage{}, err
		}
		return parseUsage(text)
	})
}

// firstRequest returns the time from a host's record to the first request for one of its
// instances. before are the requests that had come when the host died.
func firstRequest(ctx context.Context, cloud api.Client, before api.Requests, recorded time.Time) (sample, error) {
	after, err := cloud.Requests(ctx)
	if err != nil {
		return sample{}, err
	}
	return sample{wall: time.Unix(0, after.Evacuations[len(before.Evacuations)].At).Sub(recorded)}, nil
}

// firstRequests measures, on the lab's idle cluster, the time from a host's record to the first
// request for one of its instances. It prints how long each step took.
func firstRequests(ctx context.Context, l *lab.Lab) error {
	hosts := []string{"compute-1", "compute-2", "compute-3"}
	var args []string
	for _, host := range hosts {
		args = append(args, "--instances", host+"=4")
	}
	if err := l.RestartNovasim(ctx, append(args, "--rebuild-time", "1s")...); err != nil {
		return err
	}
	cloud := api.Client{URL: l.CloudURL(), HTTP: l.HTTP()}
	var samples []sample
	for n, host := range hosts {
		before, err := cloud.Requests(ctx)
		if err != nil {
			return err
		}
		if err := l.Kill(ctx, host, "power"); err != nil {
			return err
		}
		recorded, err := recorded(ctx, l, host)
		if err != nil {
			return err
		}
		// The next host dies on an idle cluster, when this one is back.
		if err := letIn(ctx, l, host); err != nil {
			return err
		}
		first, err := firstRequest(ctx, cloud, before, recorded)
		if err != nil {
			return err
		}
		samples = append(samples, first)
		steps, err := stepsOf(ctx, l, host)
		if err != nil {
			return err
		}
		fmt.Printf("    %s: %.0f ms; %s\n", host, ms(samples[n].wall), steps)
	}
	report("cluster", "from the record to the first request", "", samples)
	return nil
}

// recorded waits for the record of a host, and gives when Pacemaker had it on the disk of ctl1. It
// reads the file: a cibadmin that is called again and again would slow down what is measured.
func recorded(ctx context.Context, l *lab.Lab, host string) (at time.Time, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		text, err := os.ReadFile(l.CIB("ctl1"))
		if err == nil && strings.Contains(string(text), "nova-evac-host-"+host+`"`) {
			return time.Now(), nil
		}
		select {
		case <-ctx.Done():
			return at, fmt.Errorf("%s is not recorded: %w", host, ctx.Err())
		case <-tick.C:
		}
	}
}

// step finds the steps in the line that a supervisor logs about an evacuation's first request.
var step = regexp.MustCompile(`\b(read|claim|name|guard|nova)=(\S+)`)

// stepsOf gives the steps of the last evacuation of a host, in their order.
func stepsOf(ctx context.Context, l *lab.Lab, host string) (string, error) {
	for _, node := range []string{"ctl1", "ctl2", "ctl3"} {
		line, err := l.Exec(ctx, node, "bash", "-c",
			fmt.Sprintf("grep 'the first instance is sent' /var/log/nova-evac.log | grep -w host=%s | tail -1", host))
		if err != nil {
			return "", err
		}
		took := map[string]string{}
		for _, found := range step.FindAllStringSubmatch(line, -1) {
			took[found[1]] = found[2]
		}
		if len(took) > 0 {
			return fmt.Sprintf("%s read the records in %s, claimed it in %s, knew its name after %s, passed the guard after %s, and told and asked Nova for %s",
				node, took["read"], took["claim"], took["name"], took["guard"], took["nova"]), nil
		}
	}
	return "", fmt.Errorf("no supervisor has logged the steps of %s", host)
}

// die has a host die and be recorded, and returns when it was recorded.
func die(ctx context.Context, cloud api.Client, records store.Records, host string) (time.Time, error) {
	if err := cloud.ChangeHost(ctx, host, novasim.HostChange{Power: "off"}); err != nil {
		return time.Time{}, err
	}
	_, _, err := store.NoteFenced(ctx, records, host, "", record.Stamp{At: time.Now()})
	return time.Now(), err
}

// disaster measures the supervisors of three controllers when many hosts die at once.
func disaster(ctx context.Context) error {
	const hosts, instances = 200, 50
	dir, err := os.MkdirTemp("", "nova-evac-bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	names, args := []string{"alive-0"}, []string{"--rebuild-time", "5s", "--latency", "50ms"}
	var dead []string
	for n := range hosts {
		dead = append(dead, fmt.Sprintf("dead-%d", n+1))
		names = append(names, dead[n], fmt.Sprintf("alive-%d", n+1))
		args = append(args, "--instances", fmt.Sprintf("%s=%d", dead[n], instances))
	}
	url, stop, err := simulate(ctx, dir, append(args, "--hosts", strings.Join(names, ","))...)
	if err != nil {
		return err
	}
	defer stop()
	cloud, records := api.Client{URL: url}, store.File{Path: filepath.Join(dir, "records")}
	pids, stop, err := controllers(ctx, dir, url, records.Path)
	if err != nil {
		return err
	}
	defer stop()
	for _, host := range dead {
		if err := cloud.ChangeHost(ctx, host, novasim.HostChange{Power: "off"}); err != nil {
			return err
		}
	}
	watching, done := context.WithCancel(ctx)
	var watch sync.WaitGroup
	var monitors []sample
	var failed error
	watch.Go(func() { monitors, failed = monitorAll(watching, pids) })
	began := time.Now()
	for _, host := range dead {
		if _, _, err := store.NoteFenced(ctx, records, host, "", record.Stamp{At: time.Now()}); err != nil {
			done()
			return err
		}
	}
	recorded, shares := time.Now(), map[string]int{}
	err = lab.Wait(ctx, time.Minute, "all hosts to be claimed", func(ctx context.Context) error {
		all, err := records.Query(ctx)
		clear(shares)
		for _, r := range all {
			shares[r.Owner]++
		}
		if err == nil && shares[""] > 0 {
			return fmt.Errorf("%d are not", shares[""])
		}
		return err
	})
	claimed := time.Since(recorded)
	var harm novasim.Report
	if err == nil {
		harm, err = cloud.WaitEvacuated(ctx, hosts*instances, 20*time.Minute)
	}
	took := time.Since(began)
	done()
	watch.Wait()
	if err = errors.Join(err, failed); err != nil {
		return err
	}
	if len(harm.Breaches) > 0 || harm.MostAccepted != 1 {
		return fmt.Errorf("the cloud was harmed: %+v", harm)
	}
	peak := 0.0
	for _, pid := range pids {
		used, err := usageOf(pid)()
		if err != nil {
			return err
		}
		peak = max(peak, used.peak)
	}
	tell("disaster", fmt.Sprintf("%d hosts with %d instances each, three supervisors", hosts, instances),
		fmt.Sprintf("all claimed %.1f s after the last record, at most %d per supervisor; evacuated after %.0f s; peak memory %.0f MB each",
			claimed.Seconds(), slices.Max(slices.Collect(maps.Values(shares))), took.Seconds(), peak), "100 MB")
	report("disaster", "a supervisor's response to the monitor during that evacuation", "", monitors)
	return nil
}

// monitorAll asks the supervisors again and again until ctx ends, or until a supervisor fails to answer.
func monitorAll(ctx context.Context, pids map[string]int) (samples []sample, err error) {
	for ctx.Err() == nil {
		for stateDir := range pids {
			took, err := monitor(ctx, stateDir)
			if err != nil && ctx.Err() == nil {
				return samples, fmt.Errorf("monitor: %w", err)
			}
			samples = append(samples, sample{wall: took})
		}
		time.Sleep(50 * time.Millisecond)
	}
	return samples, nil
}
