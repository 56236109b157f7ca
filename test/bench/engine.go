package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/novasim"
	"github.com/nova-evac/nova-evac/test/novasim/api"
)

// engine measures a supervisor that evacuates many instances, on the simulated cloud: of one
// big host, and of 10 and of 200 hosts that die at once.
func engine(ctx context.Context) error {
	const rebuild = 5 * time.Second
	const slots = 16 // fewer than its two destinations would allow
	one, err := evacuateHosts(ctx, 1, 1000, rebuild, "--max-in-flight", strconv.Itoa(slots))
	if err != nil {
		return err
	}
	ideal := 1000.0 / slots * rebuild.Seconds()
	tell("engine", "one host with 1,000 instances",
		fmt.Sprintf("%.0f s, %.2f × the minimum", one.took.Seconds(), one.took.Seconds()/ideal), "1.10 × the minimum")
	var cpu []float64 // per instance
	for _, hosts := range []int{10, 200} {
		r, err := evacuateHosts(ctx, hosts, 50, rebuild)
		if err != nil {
			return err
		}
		n := float64(hosts * 50)
		tell("engine", fmt.Sprintf("%d hosts with 50 instances each, one supervisor", hosts),
			fmt.Sprintf("%.0f s; %.1f ms of CPU per instance; peak memory %.0f MB",
				r.took.Seconds(), r.cpu.Seconds()*1000/n, r.memory), "100 MB")
		cpu = append(cpu, r.cpu.Seconds()/n)
	}
	tell("engine", "CPU per instance, 200 hosts over 10", fmt.Sprintf("%.1f ×", cpu[1]/cpu[0]), "")
	return nil
}

type cost struct {
	took   time.Duration
	cpu    time.Duration
	memory float64 // peak, in MB
}

// evacuateHosts has one supervisor evacuate dead hosts. There is one more living host than dead ones.
func evacuateHosts(ctx context.Context, hosts, instances int, rebuild time.Duration,
	flags ...string) (r cost, err error) {
	dir, err := os.MkdirTemp("", "nova-evac-bench")
	if err != nil {
		return r, err
	}
	defer os.RemoveAll(dir)
	var dead, names []string
	var args []string
	for n := range hosts {
		host := fmt.Sprintf("dead-%d", n+1)
		dead = append(dead, host)
		names = append(names, host, fmt.Sprintf("alive-%d", n+1))
		args = append(args, "--instances", fmt.Sprintf("%s=%d", host, instances))
	}
	names = append(names, "alive-0")
	url, stop, err := simulate(ctx, dir,
		append(args, "--rebuild-time", rebuild.String(), "--latency", "50ms", "--hosts", strings.Join(names, ","))...)
	if err != nil {
		return r, err
	}
	defer stop()
	cloud, records := api.Client{URL: url}, store.File{Path: filepath.Join(dir, "records")}
	for _, host := range dead {
		if err := cloud.ChangeHost(ctx, host, novasim.HostChange{Power: "off"}); err != nil {
			return r, err
		}
	}
	supervisor, stop, err := supervise(ctx, "ctl1", url, records.Path, dir, flags...)
	if err != nil {
		return r, err
	}
	defer stop()
	began := time.Now()
	for _, host := range dead {
		if _, _, err := store.NoteFenced(ctx, records, host, "", record.Stamp{At: time.Now()}); err != nil {
			return r, err
		}
	}
	report, err := cloud.WaitEvacuated(ctx, hosts*instances, 20*time.Minute)
	if err != nil {
		return r, err
	}
	r.took = time.Since(began)
	if len(report.Breaches) > 0 || report.MostAccepted != 1 {
		return r, fmt.Errorf("the cloud was harmed: %+v", report)
	}
	used, err := usageOf(supervisor)()
	r.cpu, r.memory = used.cpu, used.peak
	return r, err
}

// simulate starts a simulated cloud, on which only rebuilds and requests take time.
func simulate(ctx context.Context, dir string, args ...string) (url string, stop func(), err error) {
	sim := exec.CommandContext(ctx, "bin/novasim", append(args, "--schedule-time", "0s", "--ready-file", dir+"/url")...)
	if err := sim.Start(); err != nil {
		return "", nil, err
	}
	stop = func() { _ = sim.Process.Kill(); _ = sim.Wait() }
	err = lab.Wait(ctx, 20*time.Second, "the simulated cloud to answer", func(context.Context) error {
		text, err := os.ReadFile(dir + "/url")
		url = strings.TrimSpace(string(text))
		return err
	})
	if err != nil {
		stop()
	}
	return url, stop, err
}

// supervise starts the supervisor of a node, with records in a file.
func supervise(ctx context.Context, node, url, records, stateDir string,
	more ...string) (pid int, stop func(), err error) {
	supervisor := exec.CommandContext(ctx, program,
		append([]string{"supervise", "--records", records, "--node", node, "--state-dir", stateDir}, more...)...)
	supervisor.Env = append(os.Environ(), credentials(url)...)
	if err := supervisor.Start(); err != nil {
		return 0, nil, err
	}
	return supervisor.Process.Pid, func() { _ = supervisor.Process.Kill(); _ = supervisor.Wait() }, nil
}

// credentials returns the variables with which nova-evac logs in to a simulated cloud.
func credentials(url string) []string {
	return []string{"OS_AUTH_URL=" + url + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=secret", "OS_PROJECT_NAME=admin"}
}

// usage is what a process has used so far.
type usage struct {
	cpu          time.Duration
	memory, peak float64 // in MB
	// own is the memory that is no page of a file: the kernel cannot take it back, and no other process
	// shares it.
	own float64
	// faults are the page faults of the processes that the process has started, and that
	// have ended. Each such process has hundreds.
	faults int
	// session is the ID of the process's session.
	session int
}

var resident = regexp.MustCompile(`(VmHWM|VmRSS|RssAnon):\s+(\d+) kB`)

// usageOf reads what a process of this machine has used.
func usageOf(pid int) func() (usage, error) {
	return func() (u usage, err error) {
		var text []byte
		for _, name := range []string{"stat", "status"} {
			part, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, name))
			if err != nil {
				return u, err
			}
			text = append(text, part...)
		}
		return parseUsage(string(text))
	}
}

// parseUsage reads a process's stat and status, one after the other (proc(5)).
func parseUsage(text string) (u usage, err error) {
	stat, status, _ := strings.Cut(text, "\n")
	for _, found := range resident.FindAllStringSubmatch(status, -1) {
		kb, err := strconv.Atoi(found[2])
		if err != nil {
			return u, err
		}
		*map[string]*float64{"VmHWM": &u.peak, "VmRSS": &u.memory, "RssAnon": &u.own}[found[1]] = float64(kb) / 1024
	}
	fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	if u.faults, err = strconv.Atoi(fields[8]); err != nil { // cminflt
		return u, err
	}
	if u.session, err = strconv.Atoi(fields[3]); err != nil {
		return u, err
	}
	for _, n := range []int{11, 12} { // utime and stime, in hundredths of a second
		ticks, err := strconv.Atoi(fields[n])
		if err != nil {
			return u, err
		}
		u.cpu += time.Duration(ticks) * 10 * time.Millisecond
	}
	return u, nil
}
