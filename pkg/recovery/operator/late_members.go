package operator

import (
	"context"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/store"
	"github.com/nova-evac/nova-evac/pkg/record"
	"github.com/nova-evac/nova-evac/pkg/recovery/hostname"
)

// This file admits the full members that were late at a cold start, while Nova does not answer. Nova's database may be
// waiting for them. Their gates hold nova-compute until a supervisor has made the checks that need Nova.

// LateMembers are the parts of the cluster that such an admission needs.
type LateMembers struct {
	// Gated returns the full members that have a gate.
	Gated func(ctx context.Context) ([]string, error)
	// PowerOn has the cluster power a node on.
	PowerOn func(ctx context.Context, node string) error
}

// Find is Commands.Find without Nova. It returns an error unless every host is a late member with a closed gate.
func (l LateMembers) Find(ctx context.Context, o Commands, names ...string) ([]Host, error) {
	all, err := o.Records.Query(ctx)
	if err != nil {
		return nil, err
	}
	gated, err := l.Gated(ctx)
	if err != nil {
		return nil, err
	}
	var hosts []Host
	for _, name := range names {
		matches := hostname.Recorded(all, name)
		if len(matches) != 1 || !isGatedAndLate(matches[0], gated) {
			return nil, fmt.Errorf("host %s: without Nova, only a controller can be admitted that has the gate, "+
				"and was fenced for being late at the cluster's start", name)
		}
		hosts = append(hosts, Host{Name: name, Record: matches[0], Recorded: true})
	}
	return hosts, nil
}

func isGatedAndLate(r record.Stored, gated []string) bool {
	return r.Err == nil && r.IsLateAndIntact() && slices.Contains(gated, r.NodeName())
}

// Admit powers the hosts on, and continues like Commands.Admit.
func (l LateMembers) Admit(ctx context.Context, o Commands, names ...string) error {
	view, err := o.Members.View(ctx)
	if err != nil {
		return err
	}
	if !view.Quorum {
		return fmt.Errorf("%w: this node's partition has no quorum", store.ErrUnavailable)
	}
	hosts, err := l.Find(ctx, o, names...)
	if err != nil {
		return err
	}
	for _, h := range hosts {
		if err := o.CheckAdmit(ctx, h); err != nil {
			return err
		}
	}
	results := &results{Commands: o}
	var stored []pending
	for _, h := range hosts {
		r, waits, err := l.admit(ctx, o, h)
		if !waits {
			results.finish(h.Name, err)
			continue
		}
		results.notice(h.Name, record.Join(record.OnWithoutNova(r.NodeName())))
		stored = append(stored, pending{h.Name, r, r})
	}
	return results.await(ctx, stored)
}

// admit stores the request first, so that no supervisor begins to evacuate a host that is booting.
func (l LateMembers) admit(ctx context.Context, o Commands, h Host) (r record.Stored, waits bool, err error) {
	t := target{name: h.Name, record: &h.Record, needed: true}
	r, waits, err = o.store(ctx, t, record.RequestAdmit)
	if !waits {
		return r, false, err
	}
	if err := l.PowerOn(ctx, r.NodeName()); err != nil {
		return r, false, fmt.Errorf("host %s: power it on: %w; repeat the command, or power it on manually", h.Name, err)
	}
	_, _, err = store.NotePowerOn(ctx, o.Records, r.Host, r.Node, o.Now())
	return r, err == nil, err
}
