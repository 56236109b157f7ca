package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/status"
)

// follower shows the progress of some hosts until they are settled.
type follower struct {
	records store.Records
	live    func(context.Context) []status.Host // the owner's own view, if it runs on this machine
	isLocal bool                                // this process does the work
	order   []string
	out     io.Writer
	display *display // nil if out is not a terminal
}

// follow shows the progress until the hosts are settled, or the operator closes the view.
func (f *follower) follow(ctx context.Context) error {
	hint := "Ctrl-C closes this view; the supervisors continue the evacuation"
	interrupted := "interrupted; the supervisors continue the evacuation: 'nova-evac status --watch' shows its progress"
	if f.isLocal {
		hint = "Ctrl-C stops this evacuation cleanly; the hosts stay recorded"
		interrupted = "interrupted; the hosts stay recorded: 'nova-evac status' lists them, " +
			"and 'nova-evac host' continues the evacuation"
	}
	err := watch(ctx, f.poll, newRenderer(f.out, f.display, false, hint, nil), f.allSettled)
	if f.display != nil {
		f.display.keep()
	}
	switch {
	case err == nil && f.isLocal:
		fmt.Fprintf(f.out, "no supervisor verifies the evacuated instances; to check that they work: "+
			"nova-evac report %s\n", f.order[0])
		return nil
	case err == nil:
		fmt.Fprintf(f.out, "'nova-evac report %s' shows the timeline\n", f.order[0])
		return nil
	case !errors.Is(err, errInterrupted):
		return err
	}
	fmt.Fprintln(f.out) // end the line on which the terminal echoed ^C
	return &exitError{exitNotYet, errors.New(interrupted)}
}

func (f *follower) poll(ctx context.Context) ([]status.Host, error) {
	stored, err := f.records.Query(ctx)
	if err != nil {
		return nil, err
	}
	all := status.Newest(stored, f.live(ctx))
	var hosts []status.Host
	for _, name := range f.order {
		// Its record may stand under another name of the host.
		if matches := status.Named(all, name); len(matches) == 1 {
			hosts = append(hosts, matches[0])
		}
	}
	return hosts, nil
}

// allSettled reports whether all hosts are settled. The error names the hosts on which instances remain.
func (f *follower) allSettled(hosts []status.Host) (bool, error) {
	var incomplete []string
	for _, h := range hosts {
		if h.Phase == record.Fenced || h.Phase == record.Evacuating || h.Phase == status.Malformed ||
			h.Phase == status.Held {
			return false, nil
		}
		if h.Skipped > 0 {
			incomplete = append(incomplete, fmt.Sprintf("%s: %s", h.Host, h.WaitingFor))
		}
	}
	if len(incomplete) > 0 {
		return true, refused("some instances were not evacuated: %s", strings.Join(incomplete, "; "))
	}
	return true, nil
}
