package main

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/pkg/util/loop"
	"github.com/nova-evac/nova-evac/test/novasim"
)

// This file runs each command and each loop on a usual cloud and on a large one.

// cloudSize is the size of a cloud. Its first host has extra instances more than the others.
type cloudSize struct{ hosts, instances, extra, failed int }

func (s cloudSize) failedInstances() int { return s.failed*s.instances + s.extra }

var (
	usualCloud = cloudSize{hosts: 20, instances: 40, failed: 3}
	largeCloud = cloudSize{hosts: 200, instances: 100, extra: 100, failed: 40}
)

// feature is a command or a loop. run measures it, and leaves the site as the next feature needs it.
type feature struct {
	name, goal string
	run        func(*meteredSite, context.Context) (expense, error)
}

func command(args ...string) func(*meteredSite, context.Context) (expense, error) {
	return func(s *meteredSite, ctx context.Context) (expense, error) { return s.command(ctx, args...) }
}

// massFailure follows a cloud through a mass failure.
var massFailure = []feature{
	{"`check`", "350 in a row", command("check")},
	{"`plan`", "350 in a row", command("plan", "compute-1")},
	{"`rehearse`", "", command("rehearse", "compute-1")},
	{"`maintenance --migrate --dry-run`", "", command("maintenance", "--migrate", "--dry-run", "compute-1")},
	{"a mass failure, until all hosts are held", "", (*meteredSite).holdFailedHosts},
	{"`status`", "", command("status")},
	{"`status --instances`", "70 in a row", command("status", "--instances")},
	{"their evacuation", "", (*meteredSite).evacuateFailedHosts},
	{"the rest of its verification", "", (*meteredSite).verifyArrivals},
	{"`report`", "", command("report")},
	{"`report HOST`", "", command("report", "compute-1")},
	{"`report --since 1d --output csv`", "", command("report", "--since", "1d", "--output", "csv")},
	{"the return of those hosts", "", (*meteredSite).returnFailedHosts},
}

// blackout follows a cloud all of whose hosts are fenced, and boot again.
var blackout = []feature{
	{"all hosts are fenced, and held", "", (*meteredSite).holdFailedHosts},
	{"they boot: until all guests run", "150 s", (*meteredSite).returnFailedHosts},
}

func growth(ctx context.Context) error {
	if err := compareSizes(ctx, massFailure, usualCloud, largeCloud); err != nil {
		return err
	}
	return compareSizes(ctx, blackout, cloudSize{hosts: 20, instances: 40, failed: 20},
		cloudSize{hosts: 100, instances: 40, failed: 100})
}

func compareSizes(ctx context.Context, features []feature, usual, large cloudSize) error {
	small, err := expenses(ctx, features, usual)
	if err != nil {
		return err
	}
	big, err := expenses(ctx, features, large)
	if err != nil {
		return err
	}
	for n, f := range features {
		tell("growth", f.name, small[n].beside(big[n]), f.goal)
	}
	return nil
}

func expenses(ctx context.Context, features []feature, size cloudSize) ([]expense, error) {
	s, err := newMeteredSite(size, novasim.Config{RebuildTime: 5 * time.Second})
	if err != nil {
		return nil, err
	}
	defer s.close()
	if err := s.supervise(ctx, "ctl1"); err != nil {
		return nil, err
	}
	all := make([]expense, len(features))
	for n, f := range features {
		if all[n], err = f.run(s, ctx); err != nil {
			return nil, fmt.Errorf("%d hosts: %s: %w", size.hosts, f.name, err)
		}
	}
	return all, nil
}

// slowStart measures ten failed hosts whose requests take long to begin, so that the burst limits them.
func slowStart(ctx context.Context) error {
	size := cloudSize{hosts: 30, instances: 50, failed: 10}
	s, err := newMeteredSite(size, novasim.Config{RebuildTime: 20 * time.Second, ScheduleTime: 6 * time.Second})
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.supervise(ctx, "ctl1"); err != nil {
		return err
	}
	if _, err := s.holdFailedHosts(ctx); err != nil {
		return err
	}
	e, err := s.evacuateFailedHosts(ctx)
	if err == nil {
		tell("slow-start", "ten hosts of 50, whose rebuilds of 20 s take 6 s to begin",
			fmt.Sprintf("%.0f s", e.took.Seconds()), "130 s")
	}
	return err
}

// releasedHost counts the requests of three supervisors while a host that they have evacuated stays off.
func releasedHost(ctx context.Context) error {
	s, err := newMeteredSite(cloudSize{hosts: 20, instances: 40, failed: 1}, novasim.Config{RebuildTime: 5 * time.Second})
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.supervise(ctx, "ctl1", "ctl2", "ctl3"); err != nil {
		return err
	}
	steps := []func(context.Context) (expense, error){s.holdFailedHosts, s.evacuateFailedHosts, s.verifyArrivals}
	for _, step := range steps {
		if _, err := step(ctx); err != nil {
			return err
		}
	}
	if err := s.awaitRelease(ctx); err != nil {
		return err
	}
	e, err := s.measure(func() error {
		loop.Sleep(ctx, 10*time.Minute)
		return ctx.Err()
	})
	if err == nil {
		tell("released", "ten minutes of three supervisors, while a released host of 40 stays off",
			fmt.Sprintf("%d requests", e.requests), "300")
	}
	return err
}
