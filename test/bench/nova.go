package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	novaServers = 50
	novaHost    = "compute-1"
	// novaSpawn is the time of a rebuild on the lab's hypervisors, in seconds.
	novaSpawn = "2"
	// novaRounds is the number of runs of each way.
	novaRounds = 5
	novaGoal   = "1.05 × the loop"
	// novaWait bounds every wait.
	novaWait = 5 * time.Minute
)

// way is a way of evacuating a host.
type way struct {
	name, goal string
	send       func(ctx context.Context, claim record.NovaMarker) error
	// verifies is true if the instances are verified meanwhile, as a supervisor does.
	verifies bool
	took     []taken
}

// taken is what one run took: until half of the guests and until all of them were back, and how many
// requests nova-api has answered meanwhile. Those of the verification are counted apart. cpu is the CPU time of the
// whole cloud until all guests were back.
type taken struct {
	half, all, cpu                 time.Duration
	requests, diagnostics, lookups int
}

// realNova measures how long the evacuation of one host takes on the lab's real Nova. It compares nova-evac and
// Debian's fence_evacuate with a plain loop of requests, as `nova host-evacuate` sends them.
func realNova(ctx context.Context) error {
	l, err := lab.Up(ctx, lab.Options{Cloud: lab.Nova})
	if err != nil {
		return err
	}
	defer func() { _ = l.Down() }()
	for _, host := range append([]string{novaHost}, novaDestinations...) {
		if err := l.SetKnob(host, "spawn_delay", novaSpawn); err != nil {
			return err
		}
	}
	transport, _ := l.HTTP().Transport.(*http.Transport)
	client, err := nova.Connect(nova.Options{AuthURL: l.CloudURL() + "/v3", Username: lab.User, Password: lab.Password,
		ProjectName: lab.Project, Dial: transport.DialContext})
	if err != nil {
		return err
	}
	engine := func(ctx context.Context, claim record.NovaMarker) error { return evacuateWith(ctx, client, claim) }
	ways := []*way{
		{name: "a plain loop of requests", send: func(ctx context.Context, _ record.NovaMarker) error { return plainLoop(ctx, client) }},
		{name: "nova-evac, `verify_timeout=0`", send: engine, goal: novaGoal},
		{name: "nova-evac", send: engine, goal: novaGoal, verifies: true},
	}
	if exec.Command("/usr/bin/python3", "-c", "import novaclient").Run() != nil {
		fmt.Println("left out: fence_evacuate, which needs python3-novaclient")
	} else {
		if err := l.UseOlderAgents(ctx, true); err != nil {
			return err
		}
		ways = append(ways, &way{name: "Debian's fence_evacuate",
			send: func(ctx context.Context, _ record.NovaMarker) error { return fenceEvacuate(ctx, l) }})
	}
	for round := range novaRounds {
		for n := range ways {
			w := ways[(round+n)%len(ways)] // none is always first: Nova's database grows with each run
			took, err := w.once(ctx, l, client)
			if err != nil {
				return fmt.Errorf("%s: %w", w.name, err)
			}
			w.took = append(w.took, took)
			fmt.Printf("    round %d, %s: all back after %.1f s, half after %.1f s, %.1f s of CPU\n", round+1, w.name,
				took.all.Seconds(), took.half.Seconds(), took.cpu.Seconds())
		}
	}
	for _, w := range ways {
		tell("nova", w.name, w.compared(ways[0]), w.goal)
	}
	return nil
}

// compared describes the runs: their mean time, and the median and the range of their ratios to another way's runs.
func (w *way) compared(to *way) string {
	spread := func(of func(taken) time.Duration) string {
		var ratios []float64
		sum := time.Duration(0)
		for n, t := range w.took {
			sum += of(t)
			ratios = append(ratios, float64(of(t))/float64(of(to.took[n])))
		}
		slices.Sort(ratios)
		mean := fmt.Sprintf("%.1f s", (sum / time.Duration(len(w.took))).Seconds())
		if w == to {
			return mean
		}
		return fmt.Sprintf("%s, %.2f × the loop (%.2f to %.2f)", mean, ratios[len(ratios)/2], ratios[0], ratios[len(ratios)-1])
	}
	var requests, diagnostics, lookups float64
	instances := float64(len(w.took) * novaServers)
	for _, t := range w.took {
		requests, diagnostics, lookups = requests+float64(t.requests), diagnostics+float64(t.diagnostics), lookups+float64(t.lookups)
	}
	text := fmt.Sprintf("all back after %s; half after %s; Nova's CPU until all are back %s; %.1f requests per instance",
		spread(func(t taken) time.Duration { return t.all }), spread(func(t taken) time.Duration { return t.half }),
		spread(func(t taken) time.Duration { return t.cpu }), requests/instances)
	if w.verifies {
		text += fmt.Sprintf(", plus %.1f diagnostics requests and %.1f others to verify it", diagnostics/instances, lookups/instances)
	}
	return text
}

// once fills the host, has it die, and has it emptied.
func (w *way) once(ctx context.Context, l *lab.Lab, client *nova.Client) (taken, error) {
	ids, err := l.Boot(ctx, novaServers, novaHost)
	if err != nil {
		return taken{}, err
	}
	if err := l.ComputeKill(novaHost); err != nil {
		return taken{}, err
	}
	service, err := novaService(ctx, client)
	if err != nil {
		return taken{}, err
	}
	cpuBefore := cloudCPU(l)
	began, asked := time.Now(), l.Requests()
	claim := record.NovaMarker{Gen: 1, Since: began, Claim: "bench/" + strconv.FormatInt(began.Unix(), 36)}
	if err := client.ForceDown(ctx, service, claim.DisabledReason()); err != nil {
		return taken{}, err
	}
	took, seen := taken{}, make(chan error, 1)
	go func() { seen <- took.watch(l, ids, began) }()
	probes, verified := &countingCloud{Client: client}, make(chan error, 1)
	if w.verifies {
		go func() { verified <- verifyAll(ctx, probes, began) }()
	} else {
		verified <- nil
	}
	if err := w.send(ctx, claim); err != nil {
		return taken{}, err
	}
	if err := errors.Join(<-seen, <-verified); err != nil {
		return taken{}, err
	}
	took.cpu -= cpuBefore
	took.diagnostics, took.lookups = int(probes.diagnostics.Load()), int(probes.lookups.Load())
	took.requests = l.Requests() - asked - took.diagnostics - took.lookups
	if err := readmit(ctx, l, client); err != nil {
		return taken{}, err
	}
	return took, l.Clear(ctx)
}

// novaDestinations are the hosts that take the instances.
var novaDestinations = []string{"compute-2", "compute-3", "compute-4"}

// watch waits until the hypervisors have the guests, and notes when those were started. It asks no API.
func (t *taken) watch(l *lab.Lab, ids []string, began time.Time) error {
	return await(100*time.Millisecond, func() (bool, error) {
		var after []time.Duration
		for _, host := range novaDestinations {
			started, err := l.GuestStartTimes(host)
			if err != nil {
				return false, err
			}
			for _, id := range ids {
				if at, runs := started[id]; runs {
					after = append(after, at.Sub(began))
				}
			}
		}
		if len(after) < len(ids) {
			return false, nil
		}
		slices.Sort(after)
		t.half, t.all, t.cpu = after[len(after)/2], after[len(after)-1], cloudCPU(l)
		return true, nil
	})
}

// cloudCPU returns the CPU time so far of the running processes of the lab's real Nova, with its database, its
// broker and the other services.
func cloudCPU(l *lab.Lab) (sum time.Duration) {
	sessions := l.NovaSessions()
	processes, _ := os.ReadDir("/proc")
	for _, p := range processes {
		pid, err := strconv.Atoi(p.Name())
		if err != nil {
			continue
		}
		if used, err := usageOf(pid)(); err == nil && slices.Contains(sessions, used.session) {
			sum += used.cpu
		}
	}
	return sum
}

// fenceEvacuate has Debian's agent send the instances, from a controller. It waits for nothing. Without
// --no-shared-storage it has Nova expect their disks at the destination, and all evacuations fail.
func fenceEvacuate(ctx context.Context, l *lab.Lab) error {
	_, err := l.Exec(ctx, "ctl1", "fence_evacuate", "--no-shared-storage", "--action=off", "--plug="+novaHost,
		"--auth-url="+l.CloudURL()+"/v3",
		"--username="+lab.User, "--password="+lab.Password, "--tenant-name="+lab.Project, "--user-domain=Default",
		"--project-domain=Default")
	return err
}

func novaService(ctx context.Context, client *nova.Client) (nova.Service, error) {
	services, err := client.Services(ctx)
	if err != nil {
		return nova.Service{}, err
	}
	m := hostname.NewDirectory(services, "", history.Clock{}).Named(novaHost)
	return m.Service, m.Err()
}

// evacuateWith makes the engine evacuate the host.
func evacuateWith(ctx context.Context, client *nova.Client, claim record.NovaMarker) error {
	log := logrus.New()
	log.SetOutput(io.Discard)
	failed := 0
	e := evacuate.Engine{Host: novaHost, Marker: claim, Nova: client, Policy: evacuate.DefaultPolicy,
		PollInterval: func() time.Duration { return time.Second }, Now: time.Now,
		CheckQuorum: func() error { return nil }, OnProgress: func(p evacuate.Progress) { failed = p.Failed }, Log: logrus.NewEntry(log)}
	ctx, cancel := context.WithTimeout(ctx, novaWait)
	defer cancel()
	if err := e.Run(ctx); err != nil {
		return fmt.Errorf("%w, %d failed", err, failed)
	}
	return nil
}

// plainLoop sends one request after the other, and waits for nothing.
func plainLoop(ctx context.Context, client *nova.Client) error {
	servers, err := client.Servers(ctx, novaHost)
	if err != nil {
		return err
	}
	for _, s := range servers {
		if err := client.Evacuate(ctx, s.ID, ""); err != nil {
			return err
		}
	}
	return nil
}

// readmit starts the host's nova-compute and lets it in.
func readmit(ctx context.Context, l *lab.Lab, client *nova.Client) error {
	if err := l.ComputeStart(novaHost); err != nil {
		return err
	}
	var beat time.Time
	return await(500*time.Millisecond, func() (bool, error) {
		service, err := novaService(ctx, client)
		if err != nil {
			return false, err
		}
		if service.ForcedDown {
			if err := client.ForceUp(ctx, service); err != nil && !errors.Is(err, nova.ErrRefused) {
				return false, err
			}
			return false, nil
		}
		if !service.Enabled {
			return false, client.Enable(ctx, service)
		}
		// Nova has a host up as soon as it is forced up, but messages are lost until its nova-compute listens.
		if beat.IsZero() {
			beat = service.Updated
		}
		return service.Up && service.Updated.After(beat), nil
	})
}

// await polls at an interval until done.
func await(interval time.Duration, done func() (bool, error)) error {
	for end := time.Now().Add(novaWait); time.Now().Before(end); time.Sleep(interval) {
		if ok, err := done(); ok || err != nil {
			return err
		}
	}
	return fmt.Errorf("not done after %v", novaWait)
}
