package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/config/rules"
	"github.com/nova-evac/nova-evac/pkg/config/settings"
	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/evacuate"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/recovery/verify"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/support/soleowner"
)

const (
	novaServers, warmUpServers = 50, 6

	novaHost = "compute-1"
	// novaSpawn is the time of a rebuild on the lab's hypervisors.
	novaSpawn = 2 * time.Second
	// novaReport is the interval of the heartbeats: Nova's default, and not the lab's.
	novaReport = 10 * time.Second
	// novaWait bounds every wait.
	novaWait = 15 * time.Minute
	// bootBatch is how many instances boot together. More would outlast boot.sh's limit on a busy machine.
	bootBatch = 20
)

// novaBench is a real Nova whose work is counted.
type novaBench struct {
	senders
	lab *lab.Lab
	// destinations are the hosts that take the instances.
	destinations []string
}

// senders are the ways to empty novaHost.
type senders struct {
	client *nova.Client
	policy settings.Policy
}

// movingAll returns the default policy, except that it also evacuates instances with local disks, as the plain loop does.
func movingAll() settings.Policy {
	p := settings.DefaultPolicy
	p.Rules.LocalDisks = rules.Evacuate
	return p
}

// sender empties the dead host. It returns when it has nothing more to ask of Nova.
type sender func(ctx context.Context, claim record.NovaMarker) error

// realNova measures how much work nova-evac's polls and its verification add to the evacuation of one host on the lab's
// real Nova. It compares nova-evac with a plain loop of requests, as `nova host-evacuate` sends them.
func realNova(ctx context.Context) error {
	l, err := meteredNova(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = l.Down() }()
	b, err := newNovaBench(ctx, l, 3)
	if err != nil {
		return err
	}
	// The loop runs first and last, so that its agreement also covers the growth of Nova's database.
	var runs []run
	for n, send := range []sender{b.plainLoop, b.engineAlone, b.novaEvac, b.novaEvac, b.engineAlone, b.plainLoop} {
		r, err := b.evacuateAndReset(ctx, novaServers, send)
		if err != nil {
			return fmt.Errorf("run %d: %w", n+1, err)
		}
		r.print(fmt.Sprint("run ", n+1))
		runs = append(runs, r)
	}
	for _, r := range compareRuns([2]run{runs[0], runs[5]}, [2]run{runs[1], runs[4]}, [2]run{runs[2], runs[3]}) {
		tell(r.part, r.what, r.measured, r.goal)
	}
	return nil
}

func meteredNova(ctx context.Context) (*lab.Lab, error) {
	return lab.Up(ctx, lab.Options{Cloud: lab.Nova, CloudOnly: true, Meter: true, Report: novaReport})
}

// newNovaBench connects to the lab's Nova, which has so many hosts beside novaHost, and warms it up: a process that does
// something for the first time imports modules and compiles queries.
func newNovaBench(ctx context.Context, l *lab.Lab, destinations int) (novaBench, error) {
	transport, _ := l.HTTP().Transport.(*http.Transport)
	client, err := nova.Connect(nova.Options{AuthURL: l.CloudURL() + "/v3", Username: lab.User, Password: lab.Password,
		ProjectName: lab.Project, Dial: transport.DialContext})
	if err != nil {
		return novaBench{}, err
	}
	b := novaBench{senders{client, movingAll()}, l, destinationNames(destinations)}
	if err := b.setRebuildTime(novaSpawn); err != nil {
		return b, err
	}
	if _, err := b.evacuateAndReset(ctx, warmUpServers, b.novaEvac); err != nil {
		return b, fmt.Errorf("warm-up: %w", err)
	}
	return b, nil
}

// destinationNames returns the names of the hosts that follow novaHost.
func destinationNames(count int) (names []string) {
	for n := range count {
		names = append(names, fmt.Sprintf("compute-%d", n+2))
	}
	return names
}

func (b novaBench) setRebuildTime(d time.Duration) error {
	for _, host := range b.destinations {
		if err := b.lab.SetKnob(host, "spawn_delay", fmt.Sprint(d.Seconds())); err != nil {
			return err
		}
	}
	return nil
}

func (b novaBench) evacuateAndReset(ctx context.Context, instances int, send sender) (run, error) {
	r, err := b.evacuate(ctx, instances, send)
	if err != nil {
		return r, err
	}
	return r, b.reset(ctx)
}

// reset deletes the instances, and returns the host to service. In the other order, its nova-compute would spend its start
// on completing their evacuations.
func (b novaBench) reset(ctx context.Context) error {
	if err := b.lab.Clear(ctx); err != nil {
		return err
	}
	return readmit(ctx, b.lab, b.client)
}

// evacuate fills the host, has it die, and has it emptied.
func (b novaBench) evacuate(ctx context.Context, instances int, send sender) (r run, err error) {
	var ids []string
	for len(ids) < instances {
		booted, err := b.lab.Boot(ctx, min(instances-len(ids), bootBatch), novaHost)
		if err != nil {
			return r, err
		}
		ids = append(ids, booted...)
	}
	if err := b.lab.ComputeKill(novaHost); err != nil {
		return r, err
	}
	claim, err := b.forceDown(ctx)
	if err != nil {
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
	return run{last.Sub(began), untilBack, after.since(before)}, nil
}

// forceDown tells Nova of the host's death, as the hook does. It returns a supervisor's claim for that fencing.
func (s senders) forceDown(ctx context.Context) (claim record.NovaMarker, err error) {
	service, err := novaService(ctx, s.client)
	if err != nil {
		return claim, err
	}
	hook := record.NovaMarker{Gen: 1, Since: time.Now()}
	claim = hook
	claim.Claim = "bench/" + strconv.FormatInt(hook.Since.Unix(), 36)
	return claim, s.client.ForceDown(ctx, service, hook.DisabledReason())
}

// lastStart waits until the hypervisors have the guests, and returns when the last was started. It asks no API.
func (b novaBench) lastStart(ids []string) (last time.Time, err error) {
	err = await(100*time.Millisecond, func() (bool, error) {
		var times []time.Time
		for _, host := range b.destinations {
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
func (s senders) novaEvac(ctx context.Context, claim record.NovaMarker) error {
	var evacuated atomic.Bool
	verified := make(chan error, 1)
	go func() { verified <- s.verifyAll(ctx, claim.Since, &evacuated) }()
	err := s.engineAlone(ctx, claim)
	evacuated.Store(true)
	return errors.Join(err, <-verified)
}

// engineAlone evacuates the host, and verifies nothing.
func (s senders) engineAlone(ctx context.Context, claim record.NovaMarker) error {
	ctx, cancel := context.WithTimeout(ctx, 2*novaWait) // a slow Neutron needs more than one
	defer cancel()
	failed := 0
	e, owner := soleowner.New(novaHost, claim, s.client, s.policy)
	owner.OnProgress = func(p evacuate.Progress) { failed = p.Failed }
	// A supervisor gives this share to the only host that has failed.
	owner.Share = func(destinations int) (slots, burst int) { return s.policy.Limit(destinations), evacuate.Burst }
	if err := e.Run(ctx); err != nil {
		return fmt.Errorf("%w, %d failed", err, failed)
	}
	return nil
}

// verifyAll polls as the first supervisor's verification does, until a poll after the evacuation leaves no result open.
func (s senders) verifyAll(ctx context.Context, since time.Time, evacuated *atomic.Bool) error {
	tracker := verify.Tracker{Nova: s.client, Timeout: novaWait, Now: time.Now}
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
func (s senders) plainLoop(ctx context.Context, _ record.NovaMarker) error {
	servers, err := s.client.Servers(ctx, novaHost)
	if err != nil {
		return err
	}
	for _, server := range servers {
		if err := s.client.Evacuate(ctx, server.ID, ""); err != nil {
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
