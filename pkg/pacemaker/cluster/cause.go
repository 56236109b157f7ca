package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nova-evac/nova-evac/pkg/record"
)

// This file has the one rule for whether a fenced node has failed, had left, or was late at the cluster's start.

// Answer is the answer to a question about a node. Its zero value means that the query has failed, or cannot tell.
type Answer int

// The answers.
const (
	Unanswered Answer = iota
	No
	Yes
)

// AnswerOf converts a certain fact.
func AnswerOf(fact bool) Answer {
	if fact {
		return Yes
	}
	return No
}

// Witness finds out why a node is fenced. Its functions are queries of the cluster, which it runs concurrently.
type Witness struct {
	Coverage func(ctx context.Context) (Coverage, error)
	View     func(ctx context.Context) (View, error)
	// Published is as in Recovery.
	Published func(ctx context.Context, list NodeList) (map[string][]string, error)
	// Requested tells whether an operator or nova-evac has asked for the fencing, rather than Pacemaker itself.
	Requested func(ctx context.Context, node string) (Answer, error)
	// Final is true if nobody judges after this witness. If complete answers leave a doubt, the node then counts as
	// having left, which neither costs a disk nor powers it on.
	Final bool
}

// WhyFenced returns the cause as soon as the answers that have arrived decide it. Otherwise it returns
// record.CauseUnknown, with the errors of the queries that have failed or outlasted ctx.
func (w Witness) WhyFenced(ctx context.Context, node string) (record.Cause, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e := evidence{node: node, final: w.Final}
	list := func(list NodeList) func(context.Context) (map[string][]string, error) {
		return func(ctx context.Context) (map[string][]string, error) { return w.Published(ctx, list) }
	}
	const queries = 5
	answers := make(chan func() error, queries)
	go ask(ctx, answers, &e.coverage, w.Coverage)
	go ask(ctx, answers, &e.view, w.View)
	go ask(ctx, answers, &e.reached, list(ReachedNodes))
	go ask(ctx, answers, &e.unparked, list(ShutDownNodes))
	go ask(ctx, answers, &e.requested, func(ctx context.Context) (Answer, error) { return w.Requested(ctx, node) })
	var errs []error
	for range queries {
		select {
		case store := <-answers:
			errs = append(errs, store())
		case <-ctx.Done():
			errs = append(errs, ctx.Err())
		}
		if cause := e.cause(); cause != record.CauseUnknown {
			return cause, nil
		}
		if ctx.Err() != nil {
			errs = append(errs, errors.New("not all queries have ended"))
			break
		}
	}
	if err := errors.Join(errs...); err != nil {
		return record.CauseUnknown, fmt.Errorf("find out why %s was fenced: %w", node, err)
	}
	if w.Final {
		return record.HadLeft, nil
	}
	return record.CauseUnknown, nil
}

// ask runs a query, and sends a function that stores its answer in *to, or returns its error.
func ask[T any](ctx context.Context, answers chan<- func() error, to **T, query func(context.Context) (T, error)) {
	answer, err := query(ctx)
	answers <- func() error {
		if err == nil {
			*to = &answer
		}
		return err
	}
}

// evidence holds the answers of a Witness's queries. Each is nil until it has arrived.
type evidence struct {
	node              string
	final             bool
	coverage          *Coverage
	view              *View
	reached, unparked *map[string][]string
	requested         *Answer
}

// cause is the rule. A missing answer matters only if it could change the result.
func (e evidence) cause() record.Cause {
	if e.coverage == nil {
		return record.CauseUnknown
	}
	cover, isComputeNode := e.coverage.Nodes[e.node]
	reached, requested, left := e.wasReached(), e.wasRequested(), e.hasLeft()
	sparesLate := cover.SparesSilent && !cover.Member
	if sparesLate && cover.Connection.Banned && !e.final {
		requested = Yes // the ban that precedes a request may have ended Pacemaker's own fencing
	}
	switch {
	case !isComputeNode:
		return record.HasFailed
	case slices.Contains(e.coverage.Away, e.node): // it was off before the rest of the site, if that has had a blackout
		return record.HadLeft
	case reached == No && requested == No:
		return record.WasLate
	case reached == No && requested == Yes && sparesLate: // it may only be slow to boot
		return record.HadLeft
	case reached != Yes && (requested != Yes || sparesLate), left == Unanswered:
		return record.CauseUnknown
	case left == Yes:
		return record.HadLeft
	}
	return record.HasFailed
}

func (e evidence) wasRequested() Answer {
	if e.requested == nil {
		return Unanswered
	}
	return *e.requested
}

// wasReached tells whether the cluster has been connected to the node since its own start. Failed starts of the connection
// erase Pacemaker's traces of that within a minute, so the supervisors keep lists.
func (e evidence) wasReached() Answer {
	c := e.coverage.Nodes[e.node].Connection
	switch {
	case c.WasEstablished(), len(e.listers(e.reached)) > 0:
		return Yes
	case e.reached == nil:
		return Unanswered
	case len(*e.reached) > 0, e.final:
		return No
	case e.view != nil && len(e.view.Supervisors) == 0:
		return No
	}
	return Unanswered // the supervisors have only just started, or are too old to keep a list
}

// hasLeft tells whether the node is out of the cluster by intent. That no failure shows is no evidence of that.
func (e evidence) hasLeft() Answer {
	cover := e.coverage.Nodes[e.node]
	if cover.Member {
		return e.hasMemberLeft()
	}
	listers := e.listers(e.unparked)
	switch {
	case cover.Connection.IsParked(), cover.Connection.Stopped:
		return Yes
	case e.unparked != nil && len(listers) == 0:
		return No
	case e.unparked == nil, e.view == nil:
		return Unanswered
	}
	// A supervisor that was stopped has left its list behind.
	return AnswerOf(slices.ContainsFunc(listers, func(controller string) bool { return e.view.Supervisors[controller] }))
}

// hasMemberLeft is hasLeft for a full member. Pacemaker itself fences one that leaves uncleanly, and no other.
func (e evidence) hasMemberLeft() Answer {
	switch {
	case e.wasRequested() == No, e.coverage.FencingOff:
		return No
	case e.view == nil:
		return Unanswered
	case e.view.Nodes[e.node].Online, e.view.Nodes[e.node].Unclean:
		return No
	}
	return e.wasRequested()
}

// listers returns the controllers whose lists have the node. lists may be nil.
func (e evidence) listers(lists *map[string][]string) (controllers []string) {
	if lists == nil {
		return nil
	}
	for controller, nodes := range *lists {
		if slices.Contains(nodes, e.node) {
			controllers = append(controllers, controller)
		}
	}
	return controllers
}

// PendingRequest is the Witness.Requested of a fence agent, whose fencing is in progress.
func (p Pacemaker) PendingRequest(ctx context.Context, node string) (Answer, error) {
	client, err := p.FencingRequester(ctx, node)
	return AnswerOf(client != ""), err
}

// LastRequest returns the Witness.Requested for a node's last fencing, given a query such as Pacemaker.Fencings. A manual
// confirmation only completes a fencing that Pacemaker has wanted.
func LastRequest(fencings func(context.Context) ([]Fencing, error)) func(context.Context, string) (Answer, error) {
	return func(ctx context.Context, node string) (Answer, error) {
		all, err := fencings(ctx)
		at := slices.IndexFunc(all, func(f Fencing) bool { return f.Target == node })
		if at < 0 {
			return Unanswered, err
		}
		return AnswerOf(all[at].Requested && !all[at].Confirmed), err
	}
}

// ByRequest is the Witness.Requested of an operator who records a host by hand.
func ByRequest(context.Context, string) (Answer, error) { return Yes, nil }
