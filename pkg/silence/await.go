package silence

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/loop"
)

const (
	// DefaultTimeout is the silence_timeout that setup configures. With the detection of the loss it makes a minute, which
	// outlasts the 30 to 50 seconds of spanning tree.
	DefaultTimeout = 50 * time.Second
	// Overrun is how long after its timeout Await returns at the latest. Pacemaker's limit has to allow for it.
	Overrun = 2 * rejoinTime
	// answerTime is how long a host may take to answer before it counts as silent.
	answerTime = cluster.DialTime + time.Second
	// probeInterval is the pause between two probes of the host. A booting machine refuses connections only briefly.
	probeInterval = 250 * time.Millisecond
	// queryInterval is the pause between two queries of the BMC, and between two counts of the silent hosts.
	queryInterval = 5 * time.Second
	// readInterval is the pause between two reads of the cluster. It grows by readIntervalPerHost for each other host,
	// because each may have an agent of its own that reads the whole CIB.
	readInterval, readIntervalPerHost = 2 * time.Second, 200 * time.Millisecond
)

// Cluster provides the evidence. Its methods are called concurrently, and the last two only after Facts has succeeded.
type Cluster interface {
	Facts(ctx context.Context, node string) (Facts, error)
	// Power asks a node's power devices.
	Power(ctx context.Context, node string) cluster.PowerStatus
	// Probe is cluster.ProbeDaemon for a remote node.
	Probe(ctx context.Context, node string) cluster.ProbeResult
}

// Await gathers evidence about a node until a rule decides, and returns that rule with its evidence. If the cluster cannot
// be read within the timeout, the outcome is Cut. Await calls alone once if only the timeout stands between the node and
// its power devices.
func Await(ctx context.Context, c Cluster, node string, timeout time.Duration, alone func()) (Rule, Evidence) {
	ctx, cancel := context.WithTimeout(ctx, timeout+Overrun)
	defer cancel()
	q := inquiry{cluster: c, node: node, deadline: time.Now().Add(timeout), news: make(chan func(*Evidence))}
	for err := q.read(ctx); err != nil; err = q.read(ctx) {
		if q.TimedOut || !loop.Sleep(ctx, readInterval) {
			return Rule{Outcome: Cut, Reason: fmt.Sprintf("the cluster cannot be read: %v", err)}, q.Evidence
		}
	}
	if rule := Decide(q.Evidence); rule.Outcome != Undecided {
		return rule, q.Evidence
	}
	q.startQueries(ctx)
	alone = sync.OnceFunc(alone)
	for ctx.Err() == nil {
		q.awaitNews(ctx)
		if rule := Decide(q.Evidence); rule.Outcome != Undecided {
			return rule, q.Evidence
		}
		if q.isAlone() {
			alone()
		}
	}
	return Rule{Outcome: Cut, Reason: "no rule has decided in time"}, q.Evidence
}

// inquiry is the state of one Await.
type inquiry struct {
	Evidence
	cluster  Cluster
	node     string
	deadline time.Time
	// news carries the results of the queries in the background.
	news chan func(*Evidence)
	// nextRead is when the Facts are due again. uncleanSince is when UncleanOnline became true.
	nextRead, uncleanSince time.Time
}

// read renews the Facts. If that fails, the last ones remain.
func (q *inquiry) read(ctx context.Context) error {
	facts, err := q.cluster.Facts(ctx, q.node)
	now := time.Now()
	if err == nil {
		q.Facts = facts
	}
	if q.UncleanOnline {
		q.uncleanSince = cmp.Or(q.uncleanSince, now)
		q.UncleanFor = now.Sub(q.uncleanSince)
	} else {
		q.uncleanSince, q.UncleanFor = time.Time{}, 0
	}
	q.TimedOut = !now.Before(q.deadline)
	q.nextRead = now.Add(readInterval + time.Duration(len(q.Others))*readIntervalPerHost)
	if !q.TimedOut && q.deadline.Before(q.nextRead) {
		q.nextRead = q.deadline
	}
	return err
}

// awaitNews takes in one result. If that decides, it also renews the Facts: an operator may just have asked for the fencing.
func (q *inquiry) awaitNews(ctx context.Context) {
	select {
	case note := <-q.news:
		note(&q.Evidence)
		if Decide(q.Evidence).Outcome == Undecided {
			return
		}
	case <-time.After(time.Until(q.nextRead)):
	case <-ctx.Done():
	}
	_ = q.read(ctx) // a busy cluster must not cost a host its power
}

// startQueries starts the queries that run side by side until ctx ends, so that a silent BMC delays no probe.
func (q *inquiry) startQueries(ctx context.Context) {
	go q.repeat(ctx, 0, queryInterval, func() func(*Evidence) {
		power := q.cluster.Power(ctx, q.node)
		return func(e *Evidence) { e.Power, e.PowerAsked = power, true }
	})
	if q.Member {
		return
	}
	go q.repeat(ctx, 0, probeInterval, func() func(*Evidence) {
		result := q.cluster.Probe(ctx, q.node)
		return func(e *Evidence) { e.Probe = result }
	})
	others := q.Others
	go q.repeat(ctx, answerTime, queryInterval, func() func(*Evidence) {
		silent := q.countSilent(ctx, others)
		return func(e *Evidence) { e.Silent = silent + 1 }
	})
}

// repeat runs a query after a delay, and again after each pause. The query returns a function that notes its result.
func (q *inquiry) repeat(ctx context.Context, delay, pause time.Duration, query func() func(*Evidence)) {
	for ; loop.Sleep(ctx, delay); delay = pause {
		select {
		case q.news <- query():
		case <-ctx.Done():
		}
	}
}

// countSilent returns how many of the nodes give no answer within answerTime.
func (q *inquiry) countSilent(ctx context.Context, nodes []string) int {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	var silent atomic.Int32
	var probes sync.WaitGroup
	for _, node := range nodes {
		probes.Go(func() {
			if q.cluster.Probe(ctx, node) == cluster.Unreachable {
				silent.Add(1)
			}
		})
	}
	probes.Wait()
	return int(silent.Load())
}
