package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/nova-evac/nova-evac/pkg/status"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

const (
	// watchInterval is the time between two polls of the progress.
	watchInterval = time.Second
	// maxPollFailures is how many consecutive polls may fail. The cluster may be electing a DC, or losing a node.
	maxPollFailures = 60
)

// renderer shows hosts to the operator. If the last poll failed, pollErr is its error, and hosts are from the last
// successful one. ended is true in the final call.
type renderer func(hosts []status.Host, pollErr error, ended bool)

// watch polls every second and renders the hosts, until isDone returns true. It returns isDone's error, or
// errInterrupted if ctx ends first. It gives up after maxPollFailures.
func watch(ctx context.Context, poll func(context.Context) ([]status.Host, error),
	render renderer, isDone func([]status.Host) (bool, error)) error {
	ticker := time.NewTicker(watchInterval)
	defer ticker.Stop()
	var last []status.Host
	for failures := 0; ; {
		hosts, err := poll(ctx)
		switch {
		case ctx.Err() != nil:
			return errInterrupted
		case err == nil:
			hosts = status.WithNewestCounts(last, hosts)
			last, failures = hosts, 0
			ended, err := isDone(hosts)
			render(hosts, nil, ended)
			if ended {
				return err
			}
		default:
			failures++
			if failures > maxPollFailures {
				return err
			}
			render(last, err, false)
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
	}
}

// newRenderer returns a renderer that shows a live view on a terminal, and one line per change elsewhere. hint explains
// what happens when the operator closes the view. viewer may be nil.
func newRenderer(out io.Writer, d *display, instances bool, hint string, viewer func() status.Viewer) renderer {
	if d == nil {
		return lineRenderer(out)
	}
	d.referTo("nova-evac status --instances")
	var live status.Live
	return func(hosts []status.Host, pollErr error, ended bool) {
		t, _ := terminalOf(out)
		var view status.Viewer
		if viewer != nil {
			view = viewer()
		}
		view.Terminal, view.Now, view.Instances = t, time.Now(), instances
		if pollErr == nil {
			live.Saw(hosts, view.Now)
		}
		frame := live.Picture(view)
		if pollErr != nil {
			frame += screen.Note("cannot refresh: "+pollErr.Error(), t)
		}
		if !ended {
			frame += "\n" + screen.Note(hint, t)
		}
		d.draw(frame)
	}
}

// lineRenderer returns a renderer that prints a line whenever there is news of a host.
func lineRenderer(out io.Writer) renderer {
	var last []status.Host
	return func(hosts []status.Host, pollErr error, _ bool) {
		if pollErr != nil {
			return // if the failure persists, watch returns it
		}
		for _, line := range status.Changes(last, hosts) {
			fmt.Fprintln(out, line)
		}
		last = hosts
	}
}
