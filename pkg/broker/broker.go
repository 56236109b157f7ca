// Package broker deletes the RPC queues of fenced compute hosts in RabbitMQ.
//
// A request to a dead host waits in its queue, and nova-compute executes it when the host returns, although the
// instance has moved. A purge misses the messages that the dead host's connection still holds; a deletion does not.
// nova-compute declares its queues again when it starts.
//
// The brokers' addresses and credentials come from files in the format of nova.conf, one for each cell. They are read
// at each use, so a new password needs no restart. No error contains a password.
package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxSessions limits the concurrent deletions on one broker when many hosts fail together.
	maxSessions = 16
	// otherCellsGrace is how long the other cells may take to answer after one has confirmed. A host that has changed
	// cells may have left a queue behind, which must not pass for its present one.
	otherCellsGrace = 250 * time.Millisecond
)

// The kinds of error. That of an unusable file is a safefile.Error.
var (
	// ErrNoQueue means that a broker has answered, but nothing shows that it is the host's.
	ErrNoQueue = errors.New("no such queue")
	// ErrRefused means that the login or a permission was refused.
	ErrRefused = errors.New("RabbitMQ refuses access")
	// ErrUnavailable means that a broker did not answer, or could not carry out the request.
	ErrUnavailable = errors.New("RabbitMQ is unavailable")
)

// Queue returns the name of the RPC queue of a host, given by its name in Nova.
func Queue(host string) string { return "compute." + host }

// altQueue carries the steps of resizes and live migrations since Nova 33.
func altQueue(host string) string { return "compute-alt." + host }

// Client reaches the brokers of all cells. It is safe for concurrent use.
type Client struct {
	files []string
	// brokers maps IDs to *brokerState.
	brokers sync.Map
}

// brokerState is what this process has learnt about a broker.
type brokerState struct {
	sessions chan struct{}
	// lastNode is the address of the node that last accepted a login.
	lastNode atomic.Value
	// hosts is the set of hosts whose queue was found there.
	hosts sync.Map
}

// New returns a client of the brokers that the files describe. It reads and connects only when it is used.
func New(files []string) *Client { return &Client{files: files} }

// progress is a report on the deletion in one cell.
type progress struct {
	// cell is the index of the file.
	cell int
	id   string
	// owner is true if the broker is known to be the host's. Such a cell reports once before it is done.
	owner, done bool
	err         error
}

// DeleteQueues deletes the queues of a host, given by its name in Nova, and returns the ID of its broker.
//
// A nil error confirms that both queues are gone from the host's own broker. RabbitMQ also reports success for a queue
// that never existed, so one of these must hold: the queue was there; this client has found it there before; or known,
// the result of an earlier call on any controller, is that broker's ID. An ID consists of twelve hexadecimal digits.
//
// No deletion is sent after ctx has ended.
func (c *Client) DeleteQueues(ctx context.Context, host, known string) (broker string, err error) {
	cellCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	reports := make(chan progress, 2*len(c.files))
	cells := make(cells, len(c.files))
	for cell := range c.files {
		go c.deleteIn(cellCtx, cell, host, known, reports)
	}
	var grace <-chan time.Time
	for graceOver := false; !cells.allDone() && !(graceOver && cells.ownersDone()); {
		select {
		case p := <-reports:
			cells[p.cell] = p
			if grace == nil && p.done && p.err == nil {
				grace = time.After(otherCellsGrace)
			}
		case <-grace:
			graceOver = true
		case <-ctx.Done():
			for cell, file := range c.files {
				if !cells[cell].done {
					cells[cell].err = fmt.Errorf("%w: the broker of %s: %w", ErrUnavailable, file, ctx.Err())
				}
			}
			return cells.outcome(known)
		}
	}
	return cells.outcome(known)
}

func (c *Client) deleteIn(ctx context.Context, cell int, host, known string, reports chan<- progress) {
	t, err := readTransport(c.files[cell])
	if err != nil {
		reports <- progress{cell: cell, done: true, err: err}
		return
	}
	p := progress{cell: cell, id: t.id()}
	state := c.stateOf(p.id)
	if _, foundBefore := state.hosts.Load(host); foundBefore || p.id == known {
		p.owner = true
		reports <- p
	}
	p.err = state.withSession(ctx, t, func(s *session) error {
		exists, _, err := s.find(Queue(host))
		switch {
		case err != nil:
			return err
		case exists:
			state.hosts.Store(host, nil)
		}
		// A concurrent call may have found the queue, and deleted it.
		if _, found := state.hosts.Load(host); found && !p.owner {
			p.owner = true
			reports <- p
		}
		if !p.owner {
			return fmt.Errorf("%w: %s in vhost %q of %s", ErrNoQueue, Queue(host), t.vhost, s.address)
		}
		return s.deleteQueues(host)
	})
	p.done = true
	reports <- p
}

func (c *Client) stateOf(id string) *brokerState {
	state, _ := c.brokers.LoadOrStore(id, &brokerState{sessions: make(chan struct{}, maxSessions)})
	return state.(*brokerState)
}

// withSession calls use with a session, as soon as the broker has fewer than maxSessions.
func (b *brokerState) withSession(ctx context.Context, t transport, use func(*session) error) error {
	select {
	case b.sessions <- struct{}{}:
		defer func() { <-b.sessions }()
	case <-ctx.Done():
		return fmt.Errorf("%w: %s: %w", ErrUnavailable, t.nodes[0].address, ctx.Err())
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the attempts on the other nodes
	preferred, _ := b.lastNode.Load().(string)
	s, err := t.connect(ctx, preferred)
	if err != nil {
		return err
	}
	defer s.close()
	b.lastNode.Store(s.address)
	return use(s)
}

// cells has the last report of each cell.
type cells []progress

func (all cells) allDone() bool {
	return !slices.ContainsFunc(all, func(c progress) bool { return !c.done })
}

func (all cells) ownersDone() bool {
	return !slices.ContainsFunc(all, func(c progress) bool { return c.owner && !c.done })
}

// outcome confirms the deletion if it has succeeded on a broker, and on each one that has the host's queue.
func (all cells) outcome(known string) (broker string, err error) {
	var confirmed []string
	for _, c := range all {
		if c.done && c.err == nil {
			confirmed = append(confirmed, c.id)
		}
	}
	var failures errorList
	for _, c := range all {
		if len(confirmed) == 0 || c.owner && !slices.Contains(confirmed, c.id) {
			failures = append(failures, c.err)
		}
	}
	switch {
	case failures != nil:
		return "", failures
	case len(confirmed) == 0:
		return "", ErrNoQueue // there are no files
	case slices.Contains(confirmed, known):
		return known, nil
	}
	return confirmed[0], nil
}

// errorList is errors.Join on one line, as records and findings need it.
type errorList []error

func (l errorList) Unwrap() []error { return l }

func (l errorList) Error() string {
	var texts []string
	for _, err := range l {
		texts = append(texts, err.Error())
	}
	slices.Sort(texts) // the order of arrival varies, and a changed text is logged again
	return strings.Join(slices.Compact(texts), "; ")
}
