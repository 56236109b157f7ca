package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/nova-evac/nova-evac/pkg/command/drain"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// progressInterval is after how long without a line a pipe gets the progress of a drain.
const progressInterval = 20 * time.Second

// drainView shows a drain: a line for each change and, on a terminal, the migrations in progress below those.
type drainView struct {
	out     io.Writer
	display *display // nil without a terminal
	// printed has the last line about each instance, by its ID.
	printed map[string]string
	// printedAt is when the last line was printed. wasStale is true if the last poll had failed.
	printedAt time.Time
	wasStale  bool
	now       func() time.Time
}

func (v *drainView) print(text func(screen.Terminal) string) {
	t, out := terminalOf(v.out)
	fmt.Fprint(out, text(t))
}

func (v *drainView) show(r drain.Report) {
	lines, states := v.out, []drain.State{drain.Moved, drain.Deleted, drain.Blocks, drain.GoesDown}
	if v.display == nil {
		states = append(states, drain.Migrating, drain.Busy)
	} else {
		t, _ := terminalOf(v.out)
		v.display.draw(r.ProgressText(t) + screen.Note("Ctrl-C ends the drain; migrations in progress continue", t))
		lines = v.display
	}
	for _, e := range r.Instances {
		line, isLogged := e.String(), slices.Contains(states, e.State) || e.Stall != ""
		if e.State == drain.Migrating && e.Choices != "" { // the result has the other choices, but may be hours away
			line += ". " + screen.OneLine(e.Choices)
		}
		if isLogged && line != v.printed[e.ID] && e.Cause != drain.NotTried {
			v.printed[e.ID] = line
			v.log(lines, line)
		}
	}
	isStale := r.PollErr != nil
	isDue := isStale != v.wasStale || v.now().Sub(v.printedAt) >= progressInterval
	v.wasStale = isStale
	switch {
	case v.display != nil, !isDue:
	case isStale:
		v.log(lines, screen.OneLine("cannot refresh: "+r.PollErr.Error()))
	default:
		v.log(lines, r.ProgressLine())
	}
}

func (v *drainView) log(out io.Writer, line string) {
	v.printedAt = v.now()
	fmt.Fprintln(out, v.printedAt.Format(time.TimeOnly), line)
}

// run runs a drain, and prints its result.
func (v *drainView) run(ctx context.Context, d *drain.Drain) error {
	for _, e := range d.Report().Instances { // the plan has said so
		v.printed[e.ID] = e.String()
	}
	err := d.Run(ctx, v.show)
	if errors.Is(err, drain.ErrEvacuating) {
		return err
	}
	if v.display != nil {
		v.display.draw("")
	}
	fmt.Fprintln(v.out)
	v.print(d.Report().ResultText)
	return err
}

// follow is run for a drain that empties hosts. Its error says how to go on.
func (v *drainView) follow(ctx context.Context, d *drain.Drain) error {
	err := v.run(ctx, d)
	const unchanged = "Do not switch a machine off: no maintenance has begun, and the protection is unchanged."
	switch {
	case err == nil:
		return nil
	case errors.Is(err, drain.ErrEvacuating):
		return fmt.Errorf("maintenance: %w. Nothing was changed. See 'nova-evac status'", err)
	case ctx.Err() != nil:
		err = errInterrupted
	case errors.Is(err, drain.ErrEnabled):
		return fmt.Errorf("maintenance: %w, which ends the drain. %s", err, unchanged)
	case errors.Is(err, drain.ErrHostDown):
		err = fmt.Errorf("%w. See 'nova-evac status'. If an evacuation lacks room, --end gives back that of the "+
			"drained hosts", err)
	case errors.Is(err, drain.ErrHarm):
		return fmt.Errorf("maintenance: %w.\n%s\nRemove the cause before you repeat this command. %s", err, unchanged,
			endAdvice(d.Hosts))
	}
	return fmt.Errorf("maintenance: %w.\n%s\nRepeat this command to continue. %s", err, unchanged, endAdvice(d.Hosts))
}

func endAdvice(hosts []string) string {
	return "To end the drain: nova-evac maintenance --end " + strings.Join(hosts, " ")
}
