// Package broker purges the RPC queues of fenced compute hosts in RabbitMQ.
//
// A request to a dead host waits in its queue, and nova-compute executes it when the host returns, although the
// instance has moved. A purge misses the messages that the dead host's connection still holds, so it counts only once
// that connection has ended. A deletion would drop those too, but a node that is down keeps its member of a deleted
// quorum queue, and later brings old requests back, or leaves the host deaf. So nothing here deletes a queue.
//
// The brokers' addresses and credentials come from files in the format of nova.conf, one for each cell. They are read
// at each use, so a new password needs no restart. No error contains a password, or a part of a message.
package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/nova-evac/nova-evac/pkg/util/systemca"
)

// The kinds of error. That of an unusable file is a safefile.Error.
var (
	// ErrInUse means that a node has seen a consumer, or a message that the purge has missed. Waiting usually helps.
	ErrInUse = errors.New("the queue is in use")
	// ErrNoQueue means that no broker has the host's queue. That confirms nothing: it may be on another broker, or on a
	// node that is down.
	ErrNoQueue = errors.New("no such queue")
	// ErrRefused means that the login or a permission was refused.
	ErrRefused = errors.New("RabbitMQ refuses access")
	// ErrUnverified means that a node's certificate has an unknown CA or another name, or has expired. The node has got
	// no password. It answers, so it does not count as down.
	ErrUnverified = errors.New("RabbitMQ's certificate is not trusted")
	// ErrUnavailable means that too few nodes have answered, or could carry out the request.
	ErrUnavailable = errors.New("RabbitMQ is unavailable")
)

// Queue returns the name of the RPC queue of a host, given by its name in Nova.
func Queue(host string) string { return "compute." + host }

// altQueue carries the steps of resizes and live migrations since Nova 33.
func altQueue(host string) string { return "compute-alt." + host }

// Client reaches the brokers of all cells. It is safe for concurrent use.
type Client struct {
	files []string
	// nodes maps addresses to *nodeLimit.
	nodes sync.Map
	// turns maps hosts to a semaphore with one place. Its holder alone may count or consume on the host's queues, in
	// all cells, because two files may describe one broker.
	turns sync.Map
	// withoutAlt has an altLookup for each node that has a host's main queue, and not the other.
	withoutAlt sync.Map
	systemCAs  systemca.Cache
}

// Scope says which of a host's queues a purge looks for.
type Scope int

const (
	// AllQueues looks for both.
	AllQueues Scope = iota
	// KnownQueues does not ask a node for compute-alt.HOST if it has lacked that since the last purge of AllQueues began.
	// RabbitMQ logs each lookup of a missing queue as an error, and only a running nova-compute creates it.
	KnownQueues
)

// New returns a client of the brokers that the files describe. It reads and connects only when it is used.
func New(files []string) *Client { return &Client{files: files} }

// PurgeQueues purges the queues of a host, given by its name in Nova, through every node of every cell. It does so even
// if it cannot confirm the result. The caller must know that the host's nova-compute does not run.
//
// The error is nil exactly if the purge is confirmed: one cell has found the queues empty and unused, and every other
// has found the same, or no such queue. A URL with a single address confirms ByRunningNodes at best, as it may be that
// of a load balancer. With several failures, the error may be of several kinds, but ErrNoQueue is always alone.
//
// Nothing is sent after ctx has ended. The answers that have arrived by then count.
func (c *Client) PurgeQueues(ctx context.Context, host string, scope Scope) (Confirmation, error) {
	return judgeCells(inParallel(c.files, func(file string) verdict {
		t, err := c.transportOf(file)
		if err != nil {
			return verdict{err: err}
		}
		answers := inParallel(t.distinctNodes(), func(n node) answer { return c.purgeThrough(ctx, t, n, host, scope) })
		return judgeNodes(answers)
	}))
}

// answer is what one node says about a host's queues.
type answer struct {
	// found is true if the node has found one of them.
	found bool
	// down is true if the node has had its time to answer the login, and has not.
	down bool
	// err is nil if they are empty and unused, and ErrNoQueue if the main queue is missing and nothing else is amiss.
	err error
}

// verdict is what the nodes of one cell say together.
type verdict struct {
	// err is as in answer.
	err error
	// support says how many nodes agree that err is nil, or ErrNoQueue.
	support Confirmation
}

// judgeNodes accepts what most nodes say, unless one contradicts them. A single node proves nothing: if it has lost its
// peers, it may have purged its own copy of a mirrored queue.
func judgeNodes(answers []answer) (v verdict) {
	var empty, down int
	var inUse, missing, failures errorList
	for _, a := range answers {
		if a.down {
			down++
		}
		switch {
		case a.err == nil:
			empty++
		case errors.Is(a.err, ErrInUse):
			inUse = append(inUse, a.err)
		case errors.Is(a.err, ErrNoQueue):
			missing = append(missing, a.err)
		default:
			failures = append(failures, a.err)
		}
	}
	// A node that lacks the main queue may still have found the other one.
	contradicted := slices.ContainsFunc(answers, func(a answer) bool { return a.found && !errors.Is(a.err, ErrNoQueue) })
	switch {
	case inUse != nil:
		v.err = inUse
	case support(empty, down, len(answers)) > Unconfirmed:
		v.support = support(empty, down, len(answers))
	case support(len(missing), down, len(answers)) > Unconfirmed && !contradicted:
		v.support, v.err = support(len(missing), down, len(answers)), missing
	case missing != nil:
		v.err = append(failures, fmt.Errorf("%w: only some nodes report: %v", ErrUnavailable, missing))
	default:
		v.err = failures
	}
	return v
}

// support says what it proves that some of a URL's nodes agree, while some are down.
func support(agreeing, down, nodes int) Confirmation {
	switch {
	case 2*agreeing <= nodes:
		return Unconfirmed
	case agreeing+down < nodes:
		return ByMajority
	case down > 0, nodes == 1: // one address may hide a cluster, of which only one node has answered
		return ByRunningNodes
	}
	return ByAllNodes
}

// judgeCells needs an answer from every cell. A host that has changed cells may have left a queue, which must not
// pass for its present one.
func judgeCells(verdicts []verdict) (Confirmation, error) {
	var missing, failures errorList
	weakest := ByAllNodes
	for _, v := range verdicts {
		weakest = min(weakest, v.support)
		if errors.Is(v.err, ErrNoQueue) {
			missing = append(missing, v.err)
		} else if v.err != nil {
			failures = append(failures, v.err)
		}
	}
	switch {
	case failures != nil:
		return Unconfirmed, failures
	case len(missing) < len(verdicts):
		return weakest, nil
	case missing != nil:
		return Unconfirmed, missing
	}
	return Unconfirmed, ErrNoQueue // there are no files
}

// inParallel calls f for all items at once, and returns the results in their order.
func inParallel[Item, Result any](items []Item, f func(Item) Result) []Result {
	results := make([]Result, len(items))
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { results[i] = f(item) })
	}
	wg.Wait()
	return results
}

// errorList is errors.Join on one line, as records and findings need it.
type errorList []error

func (l errorList) Unwrap() []error { return l }

func (l errorList) Error() string {
	var texts []string
	for _, err := range l {
		texts = append(texts, err.Error())
	}
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), "; ")
}
