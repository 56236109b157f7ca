package evacuate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nova-evac/nova-evac/pkg/openstack/history"
	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
	"github.com/nova-evac/nova-evac/pkg/util/screen"
)

// Package history decides whether a request is lost. This file fetches its evidence, checks that again just before the
// retry, and tells the operator about the requests that are not retried.

// Retry is the evidence on which the retry of a lost request rests.
type Retry struct {
	Lost history.Evacuation
	// Allocations are the hosts on which placement had the instance. They are nil if placement was not asked.
	Allocations []string
}

// retryOf returns the value of Send.Retry.
func retryOf(inst history.Instance) *Retry {
	lost, _ := inst.LostRequest()
	if lost == nil {
		return nil
	}
	return &Retry{Lost: *lost, Allocations: inst.Allocations()}
}

// withConductors returns the fencings with the hosts of their conductors. A controller whose names match none, or
// several, gets none, and so does each while the conductors cannot be listed.
func (r *reader) withConductors(ctx context.Context, fencings []history.ControllerFencing) []history.ControllerFencing {
	conductors, err := r.nova.Conductors(ctx)
	if err != nil {
		return fencings
	}
	directory := hostname.NewDirectory(conductors, "", r.clock())
	fencings = slices.Clone(fencings)
	for n, f := range fencings {
		for _, name := range f.Names {
			if m := directory.Named(name); m.State == hostname.Unique {
				fencings[n].Conductor = m.Service.Host
			}
		}
	}
	return fencings
}

// confirmLost returns an error unless a lost request is still as the poll has found it, which may be seconds ago.
func (e *Engine) confirmLost(ctx context.Context, r Retry) error {
	if r.Allocations != nil {
		hosts, err := e.Nova.AllocatedHosts(ctx, r.Lost.Instance)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(hosts, func(host string) bool { return !slices.Contains(r.Allocations, host) }) {
			return errors.New("its last request has been scheduled after all")
		}
	}
	events, err := e.Nova.RebuildEvents(ctx, r.Lost.Instance, r.Lost.Migration.Created)
	if err != nil {
		return err
	}
	before := r.Lost.Events
	hasNewEvent := events.Conductors != before.Conductors || events.Rebuilds != before.Rebuilds
	hasEndedEvent := events.Sent.IsZero() != before.Sent.IsZero() || events.Failed || !events.Ended.IsZero()
	if hasNewEvent || hasEndedEvent {
		return errors.New("its last request has arrived after all")
	}
	return nil
}

// hasCollided reports whether two requests for an instance have reached destinations, and have failed. A third one can
// start a second guest, so only an operator may ask for it.
func hasCollided(inst history.Instance) bool {
	hasFailed := !inst.InProgress || inst.Server.VMState == "error"
	return hasFailed && !inst.WasDeclaredDead() && inst.Collision() != nil
}

func collisionMessage(i Verdict, inst history.Instance, host string) record.Message {
	named := slices.DeleteFunc(inst.Collision(), func(host string) bool { return host == "" })
	hosts := cmp.Or(strings.Join(named, " and "), "the other hosts")
	return record.Message{
		Reason:  record.ReasonInstancesFailed,
		Problem: fmt.Sprintf("Two requests to evacuate %s have collided, and its guest may run on %s.", displayName(i), hosts),
		Next:    "nova-evac sends no third one, which could start a second guest.",
		Action: record.Steps(nova.CautionBeforeRemoval(inst.Server),
			"When no rebuild of it runs there, remove any guest, which is like a power cut: "+nova.RemoveGuestCommand(i.ID),
			fmt.Sprintf("Then: nova-evac retry %s %s", host, i.ID)),
	}
}

// notBegunMessage names the overdue instances whose request no destination has begun.
func notBegunMessage(plan Plan, s Situation) record.Message {
	names, dests := namesAndDests(overdueInstances(plan, true))
	if len(names) == 0 {
		return record.Message{}
	}
	steps := []string{"To rule that out, restart nova-api and nova-conductor on each controller, and wait a minute."}
	if len(dests) > 0 {
		steps = append(steps, fmt.Sprintf("Do the same with nova-compute on %s, once no other rebuild runs there.",
			hostname.Few(dests)))
	}
	return withDownDestination(record.Message{
		Reason: record.ReasonRebuildOverdue,
		Problem: fmt.Sprintf("No host has begun %s within %d minutes: %s.",
			screen.Plural(len(names), "evacuation", "evacuations"), int(history.MinOverdue.Minutes()), s.few(names)),
		Next:   "Such a request may still arrive, and start a second guest beside a retry.",
		Action: record.Steps(append(steps, fmt.Sprintf("Then: nova-evac retry %s [ID...]", s.History.Host))...),
	}, dests, s)
}
