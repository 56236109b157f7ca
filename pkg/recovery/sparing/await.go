package sparing

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/nova-evac/nova-evac/pkg/pacemaker/cluster"
	"github.com/nova-evac/nova-evac/pkg/util/loop"
)

const (
	// DefaultTimeout is the silence_timeout that setup configures. With the detection of the loss it makes a minute, which
	// outlasts the 30 to 50 seconds of spanning tree.
	DefaultTimeout = 50 * time.Second
	// Overrun is how long after its timeout Await returns at the latest. Pacemaker's limit has to allow for it.
	Overrun = 2 * rejoinTime
	// answerTime is how long a host may take to answer before it counts as silent.
	answerTime = cluster.DialTime + time.Second
	// probeInterval is the pause between two probes of the host.
	probeInterval = 250 * time.Millisecond
	// queryInterval is the pause between two queries of the BMC, and between two counts of the silent hosts.
	queryInterval = 5 * time.Second
	// listInterval is the pause between two queries of Nova, and listTime limits one.
	listInterval, listTime = 3 * time.Second, 10 * time.Second
	// readInterval is the pause between two reads of the cluster. It grows by readIntervalPerHost for each other host,
	// because each may have an agent of its own that reads the whole CIB.
	readInterval, readIntervalPerHost = 2 * time.Second, 200 * time.Millisecond
)

// Cluster provides the evidence. Its methods are called concurrently, and only after Facts has succeeded.
type Cluster interface {
	Facts(ctx context.Context, node string) (Facts, error)
	// HasQuorum is the opposite of a remote node's Facts.NoQuorum. It starts one tool, where Facts starts seven.
	HasQuorum(ctx context.Context) (bool, error)
	// Power asks a node's power devices.
	Power(ctx context.Context, node string) cluster.PowerStatus
	// PowerElsewhere is cluster.PowerRelay.Ask.
	PowerElsewhere(ctx context.Context, node string) cluster.PowerStatus
	// HasCrashed is bmc.HasCrashed.
	HasCrashed(ctx context.Context, node string) bool
	// Services asks Nova.
	Services(ctx context.Context) Listing
	// Probe is cluster.ProbeDaemon for a remote node.
	Probe(ctx context.Context, node string) cluster.ProbeResult
}

// Await gathers evidence about a node until a rule decides, and returns that rule with its evidence. If the cluster cannot
// be read within the timeout, or within Overrun if that is longer, the outcome is Cut. Await calls alone once, with the end
// of the wait, if only the timeout stands between the node and its power devices. The timeout is 0 in a member's later
// levels, which follow the first level's verdict on the devices.
func Await(ctx context.Context, c Cluster, node string, timeout time.Duration, alone func(until time.Time)) (Rule, Evidence) {
	ctx, cancel := context.WithTimeout(ctx, timeout+Overrun)
	defer cancel()
	began := time.Now()
	q := inquiry{
		cluster: c, node: node, power: NewPowerWatch(began, timeout, Verdict{}),
		news: make(chan func()), countNow: make(loop.Wakeup, 1),
	}
	for err := q.read(ctx); err != nil; err = q.read(ctx) {
		hasTriedEnough := timeout == 0 || time.Since(began) >= max(timeout, Overrun)
		if hasTriedEnough || !loop.Sleep(ctx, readInterval) {
			return Rule{Outcome: Cut, Reason: fmt.Sprintf("the cluster cannot be read: %v", err)}, q.Evidence
		}
	}
	q.power = NewPowerWatch(began, timeout, q.Earlier)
	if timeout == 0 {
		q.PowerAsked, q.PowerWasSilent = true, q.Earlier.Outcome == SparedNoDevice
	}
	if rule := Decide(q.Evidence); rule.Outcome != Undecided {
		if rule.Outcome == Cut && !q.PowerAsked {
			q.look(ctx)
		}
		return rule, q.Evidence
	}
	q.startQueries(ctx)
	announce := sync.OnceFunc(func() { alone(q.power.deadline) })
	for ctx.Err() == nil {
		q.awaitNews(ctx)
		if rule := Decide(q.Evidence); rule.Outcome != Undecided {
			return rule, q.Evidence
		}
		if q.isAlone() {
			announce()
		}
	}
	return q.fallback(), q.Evidence
}

// inquiry is the state of one Await.
type inquiry struct {
	Evidence
	cluster Cluster
	node    string
	power   PowerWatch
	// news carries the results of the queries in the background.
	news       chan func()
	heartbeats HeartbeatWatch
	// unanswered are those of Facts.Others that do not answer. It is valid if counted is true.
	unanswered []string
	counted    bool
	// countNow begins the first count before answerTime.
	countNow loop.Wakeup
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
	q.power.Describe(&q.Evidence, now)
	q.nextRead = now.Add(readInterval + time.Duration(len(q.Others))*readIntervalPerHost)
	if !q.TimedOut && q.power.deadline.Before(q.nextRead) {
		q.nextRead = q.power.deadline
	}
	return err
}

// awaitNews takes in one result. If that decides, it also renews the Facts: an operator may just have asked for the fencing.
func (q *inquiry) awaitNews(ctx context.Context) {
	select {
	case note := <-q.news:
		note()
		q.power.Describe(&q.Evidence, time.Now())
		q.Heartbeat = q.heartbeats.Of(q.node, q.Earlier)
		if q.Crashed && q.Probe == cluster.Unreachable { // the host has had its time to answer
			q.countNow.Signal()
		}
		if q.counted {
			q.Silent = q.countSilent()
		}
		if Decide(q.Evidence).Outcome == Undecided || q.confirmsCut(ctx) {
			return
		}
	case <-time.After(time.Until(q.nextRead)):
	case <-ctx.Done():
	}
	_ = q.read(ctx) // a busy cluster must not cost a host its power
}

// countSilent returns Evidence.Silent. A timeout that is too short to show the host's own heartbeats ignores those of the
// others too. Otherwise the last hosts of a rack would count as single ones, once the first are known to be alive.
func (q *inquiry) countSilent() int {
	silent := q.heartbeats.CountSilent(q.Facts, q.unanswered)
	if q.power.timeout < beatsSpan {
		return 1 + len(q.unanswered)
	}
	return silent
}

// confirmsCut reports whether a remote node that is reported off is cut whatever new Facts would show. Only the lack of
// quorum could spare it, so its evacuation waits for no other query.
func (q *inquiry) confirmsCut(ctx context.Context) bool {
	if q.Member || !q.isReportedOff() {
		return false
	}
	hasQuorum, err := q.cluster.HasQuorum(ctx)
	if err != nil {
		return false
	}
	q.NoQuorum = !hasQuorum
	return hasQuorum
}

// startQueries starts the queries that run side by side until ctx ends, so that a silent BMC delays no probe.
func (q *inquiry) startQueries(ctx context.Context) {
	limit, lastAnswer := max(q.PowerTime, cluster.UsualDeviceTime), q.power.deadline.Add(Overrun-answerTime)
	saidOn := make(loop.Wakeup, 1)
	go q.repeat(ctx, queryInterval, func() func() {
		ctx, cancel := context.WithDeadline(ctx, lastAnswer)
		defer cancel()
		asked := time.Now()
		power := askPower(ctx, q.cluster, q.node, limit)
		answered := time.Now()
		if power == cluster.ReportedOn {
			saidOn.Signal()
		}
		return func() { q.power.Observe(power, asked, answered) }
	})
	// The log is read in the pauses of the power's queries, because a BMC has few sessions. One that is silent, or says
	// "off", is not asked for it.
	go q.repeat(ctx, 0, func() func() {
		select {
		case <-saidOn:
		case <-ctx.Done():
			return func() {}
		}
		hasCrashed := q.cluster.HasCrashed(ctx, q.node)
		return func() { q.Crashed = hasCrashed }
	})
	if q.Member {
		return
	}
	go q.repeat(ctx, probeInterval, func() func() {
		result := q.cluster.Probe(ctx, q.node)
		return func() { q.Probe = result }
	})
	others := q.Others
	go q.repeat(ctx, listInterval, func() func() {
		ctx, cancel := context.WithTimeout(ctx, listTime)
		defer cancel()
		listing := q.cluster.Services(ctx)
		return func() { q.heartbeats.Observe(listing) }
	})
	go func() {
		select {
		case <-q.countNow:
		case <-time.After(answerTime):
		case <-ctx.Done():
		}
		q.repeat(ctx, queryInterval, func() func() {
			unanswered := q.probeAll(ctx, others)
			return func() { q.unanswered, q.counted = unanswered, true }
		})
	}()
}

// repeat runs a query at once, and again after each pause. The query returns a function that notes its result.
func (q *inquiry) repeat(ctx context.Context, pause time.Duration, query func() func()) {
	for ; ctx.Err() == nil; loop.Sleep(ctx, pause) {
		select {
		case q.news <- query():
		case <-ctx.Done():
		}
	}
}

// probeAll returns those of the nodes whose pacemaker_remote gives no answer within answerTime. A closed port is none:
// a firewall refuses connections just as a booting machine does.
func (q *inquiry) probeAll(ctx context.Context, nodes []string) (unanswered []string) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	var mu sync.Mutex
	var probes sync.WaitGroup
	for _, node := range nodes {
		probes.Go(func() {
			if q.cluster.Probe(ctx, node) != cluster.Connectable {
				mu.Lock()
				defer mu.Unlock()
				unanswered = append(unanswered, node)
			}
		})
	}
	probes.Wait()
	return unanswered
}
