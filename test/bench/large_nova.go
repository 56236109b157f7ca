package main

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
)

// largeHostOnNova compares the evacuation of a large host with a plain loop, on the lab's real Nova.
func largeHostOnNova(ctx context.Context) error {
	const instances, destinations = 60, 6
	l, err := meteredNova(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = l.Down() }()
	if err := l.Grow(ctx, destinations+1); err != nil {
		return err
	}
	b, err := newNovaBench(ctx, l, destinations)
	if err != nil {
		return err
	}
	if err := b.setRebuildTime(largeRebuild); err != nil {
		return err
	}
	measure := func(name string, send sender) (run, error) {
		if err := b.restartDestinations(); err != nil {
			return run{}, err
		}
		r, err := b.evacuate(ctx, instances, send)
		if err != nil {
			return r, fmt.Errorf("%s: %w", name, err)
		}
		r.print(name)
		return r, nil
	}
	loop, err := measure("the plain loop", b.plainLoop)
	if err != nil {
		return err
	}
	if err := b.reset(ctx); err != nil {
		return err
	}
	began := time.Now()
	ours, err := measure("nova-evac", b.novaEvac)
	if err != nil {
		return err
	}
	tell("large-nova", fmt.Sprintf("%d instances, %d destinations: until the last guest starts", instances, destinations),
		compareTimes(ours.took, loop.took), "1.5 × the loop")
	tell("large-nova", "the work that nova-evac adds to the loop's",
		fmt.Sprintf("%.0f%%", 100*float64(ours.work-loop.work)/float64(loop.work)), "50%")
	prices, err := b.prices(ctx, began, float64(loop.work)/instances)
	if err != nil {
		return err
	}
	tell("large-nova", "the work of a request, over that of an evacuation", prices, "")
	return nil
}

// restartDestinations makes them equal again. Without its periodic tasks, a nova-compute keeps counting the deleted
// instances of the last evacuation, and the scheduler would weigh them.
func (b novaBench) restartDestinations() error {
	var restarts errgroup.Group
	for _, host := range b.destinations {
		restarts.Go(func() error {
			if err := b.lab.ComputeKill(host); err != nil {
				return err
			}
			return b.lab.ComputeStart(host)
		})
	}
	return restarts.Wait()
}
