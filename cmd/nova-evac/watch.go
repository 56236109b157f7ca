package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/nova-evac/nova-evac/pkg/screen"
	"github.com/nova-evac/nova-evac/pkg/status"
)

const (
	// watchEvery is the pause between two looks at the progress.
	watchEvery = time.Second
	// mostFailures is how many looks may fail one after the other. The cluster may be electing a DC or
	// losing a node.
	mostFailures = 60
)

// show shows hosts to the operator. If the last look has failed, trouble is its error, and hosts are those of the
// last good look. ended is true for the last call.
type show func(hosts []status.Host, trouble error, ended bool)

// watch looks each second and shows the hosts, until over returns true. It returns over's error, or errInterrupted if
// ctx ends first. It gives up after mostFailures.
func watch(ctx context.Context, look func(context.Context) ([]status.Host, error),
	show show, over func([]status.Host) (bool, error)) error {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	var last []status.Host
	for failures := 0; ; {
		hosts, err := look(ctx)
		switch {
		case ctx.Err() != nil:
			return errInterrupted
		case err == nil:
			last, failures = hosts, 0
			ended, err := over(hosts)
			show(hosts, nil, ended)
			if ended {
				return err
			}
		default:
			if failures++; failures > mostFailures {
				return err
			}
			show(last, err, false)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

// viewer shows hosts live on a terminal, and as a line for each change elsewhere. hint says what happens when
// the user leaves the view. census is optional.
func viewer(out io.Writer, d *display, instances bool, hint string, census func() *status.Census) show {
	if d == nil {
		return lineViewer(out)
	}
	var live status.Live
	return func(hosts []status.Host, trouble error, ended bool) {
		t, _ := terminalOf(out)
		view := status.Viewer{Terminal: t, Now: time.Now(), Instances: instances}
		if census != nil {
			view.Census = census()
		}
		if trouble == nil {
			live.Saw(hosts, view.Now)
		}
		picture := live.Picture(view)
		if trouble != nil {
			picture += screen.Note("cannot refresh: "+trouble.Error(), t)
		}
		if !ended {
			picture += "\n" + screen.Note(hint, t)
		}
		d.draw(picture)
	}
}

// lineViewer prints a line for a host whenever it changes.
func lineViewer(out io.Writer) show {
	var last []status.Host
	return func(hosts []status.Host, trouble error, _ bool) {
		if trouble != nil {
			return // if the trouble lasts, watch returns it
		}
		for _, line := range status.Changes(last, hosts) {
			fmt.Fprintln(out, line)
		}
		last = hosts
	}
}
