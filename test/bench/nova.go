package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/nova-evac/nova-evac/pkg/evacuate"
	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/hostname"
	"github.com/nova-evac/nova-evac/pkg/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/verify"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	novaServers, warmUpServers = 50, 6

	novaHost = "compute-1"
	// novaSpawn is the time of a rebuild on the lab's hypervisors, in seconds.
	novaSpawn = "2"
	// novaReport is the interval of the heartbeats: Nova's default, and not the lab's.
	novaReport = 10 * time.Second
	// novaWait bounds every wait.
	novaWait = 5 * time.Minute
)

// novaDestinations are the hosts that take the instances.
var novaDestinations = []string{"compute-2", "compute-3", "compute-4"}

// novaBench is a real Nova whose work is counted.
type novaBench struct {
	lab    *lab.Lab
	client *nova.Client
}

// sender empties the dead host. It returns when it has nothing more to ask of Nova.
type sender func(ctx context.Context, claim record.NovaMarker) error

// realNova measures how much work nova-evac's polls and its verification add to the evacuation of one host on the lab's
// real Nova. It compares nova-evac with a plain loop of requests, as `nova host-evacuate` sends them.
func realNova(ctx context.Context) error {
	l, err := lab.Up(ctx, lab.Options{Cloud: lab.Nova, CloudOnly: true, Meter: true, Report: novaReport})
	if err != nil {
		return err
	}
	defer func() { _ = l.Down() }()
	b, err := newNovaBench(l)
	if err != nil {
		return err
	}
	// A process that does something for the first time imports modules and compiles queries.
	if _, err := b.evacuate(ctx, warmUpServers, b.novaEvac); err != nil {
		return fmt.Errorf("warm-up: %w", err)
	}
	// The loop runs first and last, so that its agreement also covers the growth of Nova's database.
	var runs []run
	for n, send := range []sender{b.plainLoop, b.engineAlone, b.novaEvac, b.novaEvac, b.engineAlone, b.plainLoop} {
		r, err := b.evacuate(ctx, novaServers, send)
		if err != nil {
			return fmt.Errorf("run %d: %w", n+1, err)
		}
		fmt.Printf("    run %d: all back after %.1f s; %d requests; work %d, in nova-api %d; %.1f s of CPU\n", n+1,
			r.took.Seconds(), len(r.requests), r.work, r.apiWork, r.cpu.Seconds())
		fmt.Printf("      until all were back: %s\n      afterwards: %s\n",
			countByKind(r.requests[:r.untilBack]), countByKind(r.requests[r.untilBack:]))
		runs = append(runs, r)
	}
	for _, r := range compareRuns([2]run{runs[0], runs[5]}, [2]run{runs[1], runs[4]}, [2]run{runs[2], runs[3]}) {
		tell(r.part, r.what, r.measured, r.goal)
	}
	return nil
}

// newNovaBench sets the time of a rebuild, and connects to the lab's Nova.
func newNovaBench(l *lab.Lab) (novaBench, error) {
	for _, host := range novaDestinations {
		if err := l.SetKnob(host, "spawn_delay", novaSpawn); err != nil {
			return novaBench{}, err
		}
	}
	transport, _ := l.HTTP().Transport.(*http.Transport)
	client, err := nova.Connect(nova.Options{AuthURL: l.CloudURL() + "/v3", Username: lab.User, Password: lab.Password,
		ProjectName: lab.Project, Dial: transport.DialContext})
	return novaBench{l, client}, err
}

// evacuate fills the host, has it die, and has it emptied.
func (b novaBench) evacuate(ctx context.Context, instances int, send sender) (r run, err error) {
	ids, err := b.lab.Boot(ctx, instances, novaHost)
	if err != nil {
		return r, err
	}
	if err := b.lab.ComputeKill(novaHost); err != nil {
		return r, err
	}
	service, err := novaService(ctx, b.client)
	if err != nil {
		return r, err
	}
	hook := record.NovaMarker{Gen: 1, Since: time.Now()}
	claim := hook
	claim.Claim = "bench/" + strconv.FormatInt(hook.Since.Unix(), 36)
	if err := b.client.ForceDown(ctx, service, hook.DisabledReason()); err != nil {
		return r, err
	}
	before, err := b.settledEffort()
	if err != nil {
		return r, err
	}
	began := time.Now()
	sent := make(chan error, 1)
	go func() { sent <- send(ctx, claim) }()
	last, err := b.lastStart(ids)
	untilBack := len(b.lab.Requests()) - len(before.requests)
	if err := errors.Join(err, <-sent); err != nil {
		return r, err
	}
	after, err := b.settledEffort()
	if err != nil {
		return r, err
	}
	// The instances go first, or the host's nova-compute would spend its start on completing their evacuations.
	if err := b.lab.Clear(ctx); err != nil {
		return r, err
	}
	return run{last.Sub(began), untilBack, after.since(before)}, readmit(ctx, b.lab, b.client)
}

// lastStart waits until the hypervisors have the guests, and returns when the last was started. It asks no API.
func (b novaBench) lastStart(ids []string) (last time.Time, err error) {
	err = await(100*time.Millisecond, func() (bool, error) {
		var times []time.Time
		for _, host := range novaDestinations {
			started, err := b.lab.GuestStartTimes(host)
			if err != nil {
				return false, err
			}
			for _, id := range ids {
				if at, runs := started[id]; runs {
					times = append(times, at)
				}
			}
		}
		if len(times) < len(ids) {
			return false, nil
		}
		last = slices.MaxFunc(times, time.Time.Compare)
		return true, nil
	})
	return last, err
}

// novaEvac evacuates the host, and verifies all its instances. The verification has to run to its end. It polls only
// every ten seconds, so at any earlier moment chance decides whether it has probed nearly all instances or none.
func (b novaBench) novaEvac(ctx context.Context, claim record.NovaMarker) error {
	var evacuated atomic.Bool
	verified := make(chan error, 1)
	go func() { verified <- b.verifyAll(ctx, claim.Since, &evacuated) }()
	err := b.engineAlone(ctx, claim)
	evacuated.Store(true)
	return errors.Join(err, <-verified)
}

// engineAlone evacuates the host, and verifies nothing.
func (b novaBench) engineAlone(ctx context.Context, claim record.NovaMarker) error {
	ctx, cancel := context.WithTimeout(ctx, novaWait)
	defer cancel()
	log := logrus.New()
	log.SetOutput(io.Discard)
	failed := 0
	e := evacuate.Engine{Host: novaHost, Marker: claim, Nova: b.client, Policy: evacuate.DefaultPolicy,
		PollInterval: func() time.Duration { return time.Second }, Now: time.Now,
		CheckQuorum: func() error { return nil }, OnProgress: func(p evacuate.Progress) { failed = p.Failed },
		Log: logrus.NewEntry(log)}
	if err := e.Run(ctx); err != nil {
		return fmt.Errorf("%w, %d failed", err, failed)
	}
	return nil
}

// verifyAll polls as the first supervisor's verification does, until a poll after the evacuation leaves no result open.
func (b novaBench) verifyAll(ctx context.Context, since time.Time, evacuated *atomic.Bool) error {
	tracker := verify.Tracker{Nova: b.client, Timeout: novaWait, Now: time.Now}
	tracker.Track(verify.Verification{Host: novaHost, Source: novaHost, Since: since})
	tick := time.Tick(verify.PollInterval)
	return await(0, func() (bool, error) {
		<-tick
		allHaveArrived := evacuated.Load()
		failed := tracker.Poll(ctx, []string{novaHost}, 0)
		return allHaveArrived && !tracker.Get(novaHost).Open(), failed[novaHost]
	})
}

// plainLoop lists the instances, sends one request after the other, and waits for nothing.
func (b novaBench) plainLoop(ctx context.Context, _ record.NovaMarker) error {
	servers, err := b.client.Servers(ctx, novaHost)
	if err != nil {
		return err
	}
	for _, s := range servers {
		if err := b.client.Evacuate(ctx, s.ID, ""); err != nil {
			return err
		}
	}
	return nil
}

func novaService(ctx context.Context, client *nova.Client) (nova.Service, error) {
	services, err := client.Services(ctx)
	if err != nil {
		return nova.Service{}, err
	}
	m := hostname.NewDirectory(services, "", history.Clock{}).Named(novaHost)
	return m.Service, m.Err()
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
		// Nova has a host up as soon as it is forced up, but messages are lost until its nova-compute listens. One of
		// them tells it that it is enabled.
		if beat.IsZero() {
			beat = service.Updated
		}
		if !service.Up || !service.Updated.After(beat) {
			return false, nil
		}
		return true, client.Enable(ctx, service)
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
