package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/nova-evac/nova-evac/pkg/history"
	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Nova is what a report asks of Nova. *nova.Client is one.
type Nova interface {
	Evacuations(ctx context.Context, host string, since time.Time) ([]nova.Migration, error)
	Servers(ctx context.Context, host string) ([]nova.Server, error)
	Server(ctx context.Context, id string) (nova.Server, error)
	EvacuateActions(ctx context.Context, id string, since time.Time) ([]nova.EvacuateAction, error)
	Actions(ctx context.Context, id string) ([]nova.Action, error)
	Skew() nova.Skew
}

const (
	// margin is how much earlier than the fencing Nova may stamp a later event. Stamps are whole seconds, and
	// correct clocks are a second or two apart.
	margin = 3 * time.Second
	// apart tells two fencings from one another if only Nova's records tell of them: a longer pause between
	// two evacuations means another fencing.
	apart = time.Hour
	// longest is how far back the report of a repeated fencing looks for evacuations. Some that began before that
	// fencing may have been under way then.
	longest = time.Hour
	// askers is how many questions are out at once: a report must not keep nova-api busy.
	askers = 4
)

// Gather asks Nova for what a report needs, about a host by its name in Nova.
func Gather(ctx context.Context, n Nova, service nova.Service, f Fencing, now func() time.Time) (Facts, error) {
	facts := Facts{Fencing: f, Service: service, Skew: n.Skew(), Servers: map[string]nova.Server{},
		Actions: map[string][]nova.EvacuateAction{}, StoppedSince: map[string]bool{}}
	var since, until time.Time
	if !f.Since.IsZero() {
		at, _ := facts.moment()
		since = at.Add(-margin)
	}
	if !f.Until.IsZero() {
		until = facts.nova(f.Until)
	}
	begun := since
	if f.Gen > 1 && !since.IsZero() {
		begun = since.Add(-longest)
	}
	migrations, err := n.Evacuations(ctx, service.Host, begun)
	if err != nil {
		return facts, err
	}
	for _, m := range migrations { // newest first
		if m.Source != service.Host || !until.IsZero() && m.Created.After(until) || m.Created.Before(since) && overAt(m, since) {
			continue
		}
		if n := len(facts.Migrations); f.Since.IsZero() && n > 0 && facts.Migrations[n-1].Created.Sub(m.Created) > apart {
			facts.Lacks = append(facts.Lacks, fmt.Sprintf(lacksOlder, apart))
			break
		}
		facts.Migrations = append(facts.Migrations, m)
	}
	if f.Record != nil {
		if facts.OnHost, err = n.Servers(ctx, service.Host); err != nil {
			return facts, err
		}
	}
	if since.IsZero() && len(facts.Migrations) > 0 {
		first := facts.Migrations[len(facts.Migrations)-1].Created
		since = first.Add(-margin)
		facts.remember(first)
	}
	if err := ask(ctx, n, &facts, since, until); err != nil {
		return facts, err
	}
	facts.Now = now()
	return facts, nil
}

// overAt reports whether an evacuation had ended before a moment.
func overAt(m nova.Migration, at time.Time) bool {
	return m.Status != nova.StatusAccepted && m.Status != nova.StatusPreMigrating && m.Updated.Before(at)
}

// remember takes the time of the fencing from the cluster's history. first is when the first evacuation began. The
// last fencing before that counts, if it was not long before.
func (f *Facts) remember(first time.Time) {
	for _, at := range f.Fencing.History {
		if before := first.Add(margin).Sub(at); before >= 0 && before < apart && at.After(f.Fencing.Since) {
			f.Fencing.Since = at
		}
	}
}

// ask asks Nova about each instance. It wants what happened from since on, until the host was let in or fenced again.
func ask(ctx context.Context, n Nova, facts *Facts, since, until time.Time) error {
	var mu sync.Mutex
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(askers)
	b := newBuilder(*facts)
	for _, id := range b.ids() {
		group.Go(func() error {
			var server nova.Server
			if _, here := b.here[id]; !here {
				err := patiently(func() (err error) { server, err = n.Server(ctx, id); return err })
				switch {
				case errors.Is(err, nova.ErrNotFound):
					return nil // the instance was deleted
				case err != nil:
					return err
				}
				mu.Lock()
				facts.Servers[id] = server
				mu.Unlock()
			}
			from := since
			if records := b.records[id]; len(records) > 0 && records[0].Created.Before(since) {
				from = records[0].Created.Add(-margin) // this evacuation was under way when the host was fenced again
			}
			var actions []nova.EvacuateAction
			err := patiently(func() (err error) { actions, err = n.EvacuateActions(ctx, id, from); return err })
			var all []nova.Action
			if err == nil && len(actions) > 0 && server.VMState == "stopped" {
				err = patiently(func() (err error) { all, err = n.Actions(ctx, id); return err })
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, nova.ErrNotFound):
			case errors.Is(err, nova.ErrRefused):
				facts.NoActions = err
			case err != nil:
				return err
			default:
				facts.StoppedSince[id] = stoppedSince(all, len(actions))
				facts.Actions[id] = slices.DeleteFunc(actions,
					func(a nova.EvacuateAction) bool { return !until.IsZero() && a.Started.After(until) })
			}
			return nil
		})
	}
	return group.Wait()
}

// stoppedSince reports whether an instance was stopped only after it had arrived. actions are the newest first.
// evacuations says how many evacuations among them belong to the report.
func stoppedSince(actions []nova.Action, evacuations int) bool {
	last, first := slices.IndexFunc(actions, func(a nova.Action) bool { return a.Name == "evacuate" }), -1
	for n, a := range actions {
		if a.Name == "evacuate" && evacuations > 0 {
			evacuations--
			first = n
		}
	}
	return last >= 0 && history.StoppedLast(actions[:last]) && !history.StoppedLast(actions[first+1:])
}

// patiently asks up to three times if Nova does not answer. Nova is busiest when a host has just been evacuated, and
// one late answer of many must not cost the report.
func patiently(ask func() error) error {
	err := ask()
	for range 2 {
		if !nova.IsUnreachable(err) {
			break
		}
		err = ask()
	}
	return err
}
