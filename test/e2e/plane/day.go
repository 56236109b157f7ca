// Package plane plays the failure of a controller in a lab whose control plane dies with it, and measures what follows.
// The tests judge the result, and the benchmarks print it.
package plane

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/e2e/lab"
)

const (
	// Primary is the controller that has the virtual IP and the active database node.
	Primary = "ctl1"
	// instances is the usual number of instances on the host that fails, and the most that boot together.
	instances = 16
	// spawnTime is how long the hypervisors take for a guest.
	spawnTime = 10 * time.Second
	// waveEnd is how long after the controller's failure the guests of a Day.Wave start.
	waveEnd = 15 * time.Second
)

// Day says what fails, and when.
type Day struct {
	Name string
	// Source is the compute host that loses its power, or empty. If it is Primary, the site is hyperconverged.
	Source string
	// After is how long after the first evacuation request the controller fails. If 0, it fails with Source.
	After time.Duration
	// Owns is true if that controller is to own the evacuation. It needs After or Wave.
	Owns bool
	// Wave, if not 0, is the number of instances on Source. The controller fails once all are being rebuilt, which the
	// cluster's limits have to allow.
	Wave int
	// drawn is not zero on a day from Draw.
	drawn draw
}

// The days.
var (
	Hyperconverged = Day{Name: "hyperconverged", Source: Primary}
	Together       = Day{Name: "together", Source: "compute-1"}
	Owner          = Day{Name: "owner", Source: "compute-1", After: 3 * time.Second, Owns: true}
	EarlyBystander = Day{Name: "early-bystander", Source: "compute-1", After: 3 * time.Second}
	LateBystander  = Day{Name: "late-bystander", Source: "compute-1", After: 18 * time.Second}
	Controller     = Day{Name: "controller"}
	WideWave       = Day{Name: "wide-wave", Source: "compute-1", Owns: true, Wave: 40}
)

// Options returns those of a lab for the day. A lab serves for one day.
func (d Day) Options() lab.Options {
	if d.Source == Primary {
		return lab.Options{Cloud: lab.Nova, ControlPlane: lab.Hyperconverged}
	}
	return lab.Options{Cloud: lab.Nova, ControlPlane: lab.Separate, Monitors: d.isDrawn()}
}

// Failed returns the controller that loses its power.
func (d Day) Failed() string { return cmp.Or(d.drawn.controller, Primary) }

// Witness returns a controller that survives.
func (d Day) Witness() string {
	if d.Failed() == "ctl3" {
		return "ctl2"
	}
	return "ctl3"
}

// Instances returns how many instances Source has.
func (d Day) Instances() int { return cmp.Or(d.Wave, d.drawn.instances, instances) }

func (d Day) hosts() []string {
	if d.Source == Primary {
		return slices.Clone(lab.Controllers)
	}
	return []string{"compute-1", "compute-2", "compute-3"}
}

// Healthy returns the compute hosts that do not fail.
func (d Day) Healthy() []string {
	return slices.DeleteFunc(d.hosts(), func(host string) bool { return host == d.Source })
}

// Begin boots the instances, and has the day's machines fail. logf receives the timeline. The caller must end the Run.
func (d Day) Begin(ctx context.Context, l *lab.Lab, logf func(string, ...any)) (*Run, error) {
	r := &Run{day: d, lab: l, logf: logf, noted: map[string]string{}}
	if err := r.prepare(ctx); err != nil {
		return nil, fmt.Errorf("prepare the day %s: %w", d.Name, err)
	}
	r.began = time.Now()
	if err := r.fail(ctx); err != nil {
		return nil, fmt.Errorf("begin the day %s: %w", d.Name, err)
	}
	ctx, r.stop = context.WithCancel(ctx)
	if !d.isDrawn() {
		r.background.Go(func() { r.probeUntilRecovery(ctx) })
	}
	return r, nil
}

func (r *Run) prepare(ctx context.Context) (err error) {
	if r.api, err = logIn(ctx, r.lab); err != nil {
		return err
	}
	spawnDelay := drawnSpawnTime
	if !r.day.isDrawn() {
		spawnDelay = spawnTime
		if err := r.api.shareDisks(ctx, r.day.hosts()); err != nil {
			return err
		}
	}
	for _, host := range r.day.hosts() {
		if err := r.lab.SetKnob(host, "storage", "ceph"); err != nil {
			return err
		}
		count := 1
		if host == r.day.Source {
			count = r.day.Instances()
		}
		for ; count > 0; count -= instances {
			if _, err := r.lab.Boot(ctx, min(count, instances), host); err != nil {
				return err
			}
		}
		if err := r.lab.SetKnob(host, "spawn_delay", strconv.Itoa(int(spawnDelay.Seconds()))); err != nil {
			return err
		}
	}
	_, err = r.lab.Exec(ctx, r.day.Witness(), "nova-evac", "status", "--wait-protected", "3m")
	return err
}

func (r *Run) fail(ctx context.Context) error {
	switch d := r.day; {
	case d.Source == "", d.Source == Primary:
		return r.cutPower(ctx, r.day.Failed())
	case d.Wave > 0:
		return r.failInWave(ctx)
	case d.After == 0:
		return r.cutPower(ctx, r.day.Failed(), d.Source)
	}
	if err := r.cutPower(ctx, r.day.Source); err != nil {
		return err
	}
	if !r.day.isDrawn() {
		if err := r.chooseOwner(ctx); err != nil {
			return err
		}
	}
	err := soon(ctx, "the first evacuation", func() bool {
		rows, _ := r.lab.Query(ctx, r.day.Witness(), "select 1 from migrations")
		return len(rows) > 0
	})
	if err != nil {
		return err
	}
	r.note("first request", "accepted")
	time.Sleep(r.day.After)
	return r.cutPower(ctx, r.day.Failed())
}

// failInWave keeps the guests from starting until all rebuilds are under way, and the controller has failed.
func (r *Run) failInWave(ctx context.Context) error {
	hangSpawns := func(value string) (err error) {
		for _, host := range r.day.Healthy() {
			err = errors.Join(err, r.lab.SetKnob(host, "spawn_hang", value))
		}
		return err
	}
	if err := errors.Join(hangSpawns("yes"), r.cutPower(ctx, r.day.Source)); err != nil {
		return err
	}
	if err := r.chooseOwner(ctx); err != nil {
		return err
	}
	err := lab.Wait(ctx, 5*time.Minute, "all rebuilds to be under way", func(ctx context.Context) error {
		rows, err := r.lab.Query(ctx, r.day.Witness(),
			"select 1 from instances where task_state = 'rebuild_spawning'")
		r.note("rebuilds under way", strconv.Itoa(len(rows)))
		if err == nil && len(rows) < r.day.Wave {
			err = fmt.Errorf("got %d, want %d", len(rows), r.day.Wave)
		}
		return err
	})
	if err != nil {
		return err
	}
	if err := r.cutPower(ctx, r.day.Failed()); err != nil {
		return err
	}
	time.Sleep(waveEnd)
	return hangSpawns("")
}

func (r *Run) cutPower(ctx context.Context, nodes ...string) error {
	r.note("power cut", fmt.Sprint(nodes, time.Now().Format(" at 15:04:05")))
	var group errgroup.Group
	for _, node := range nodes {
		group.Go(func() error { return r.lab.Kill(ctx, node, "power") })
	}
	return group.Wait()
}

// chooseOwner pauses the supervisors that must not get the record, from the fencing until another one has claimed it.
func (r *Run) chooseOwner(ctx context.Context) error {
	signalOthers := func(signal string) (err error) {
		for _, node := range lab.Controllers {
			if (node == r.day.Failed()) != r.day.Owns {
				err = errors.Join(err, r.lab.SignalSupervisor(ctx, node, signal))
			}
		}
		return err
	}
	err := soon(ctx, "the fencing", func() bool {
		cuts, _ := r.lab.PowerCuts(r.day.Source)
		return cuts > 0
	})
	if err != nil {
		return err
	}
	paused := signalOthers("STOP")
	claimed := soon(ctx, "the chosen owner's claim", func() bool {
		rows, _ := r.lab.Query(ctx, r.day.Witness(), "select disabled_reason like '%claim="+r.day.Failed()+
			"/%' from services where disabled_reason like '%claim=%'")
		return len(rows) > 0 && (rows[0][0] == "1") == r.day.Owns
	})
	return errors.Join(paused, claimed, signalOthers("CONT"))
}

// soon waits for a moment that must not be missed. Unlike lab.Wait, it does not slow down.
func soon(ctx context.Context, what string, hasCome func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	for !hasCome() {
		if !loop.Sleep(ctx, 100*time.Millisecond) {
			return fmt.Errorf("wait for %s: %w", what, ctx.Err())
		}
	}
	return nil
}
