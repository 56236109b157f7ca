package main

import (
	"context"
	"fmt"
	"time"

	"github.com/nova-evac/nova-evac/test/e2e/lab"
	"github.com/nova-evac/nova-evac/test/e2e/plane"
)

// controlPlane measures how long instances are down if a controller takes its part of Nova with it. The baseline is
// Nova's own recovery in the same run.
func controlPlane(ctx context.Context) error {
	for _, d := range []struct {
		day        plane.Day
		what, goal string
	}{
		{plane.Together, "a host and a controller die together", "45 s"},
		{plane.Hyperconverged, "one of three hyperconverged machines dies", "45 s"},
	} {
		s, err := play(ctx, d.day)
		if err != nil {
			return fmt.Errorf("the day %s: %w", d.day.Name, err)
		}
		tell("plane", d.what+": from Nova's recovery until all 16 instances run",
			fmt.Sprintf("%.0f s; %.0f s after the power cut", (s.AllRan-s.NovaWorked).Seconds(), s.AllRan.Seconds()), d.goal)
	}
	return nil
}

func play(ctx context.Context, day plane.Day) (plane.State, error) {
	l, err := lab.Up(ctx, day.Options())
	if err != nil {
		return plane.State{}, err
	}
	defer func() { _ = l.Down() }()
	run, err := day.Begin(ctx, l, func(string, ...any) {})
	if err != nil {
		return plane.State{}, err
	}
	defer run.End()
	return run.Await(ctx, 10*time.Minute, plane.State.IsOver)
}
