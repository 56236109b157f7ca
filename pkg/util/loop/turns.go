package loop

import "time"

// TurnDelay is how much longer each supervisor waits than the one before it to do a task that any of them could do. The
// first one may be cut off from Nova without knowing it.
const TurnDelay = 30 * time.Second

// MaxTurnGap is how long a task may go unseen before it counts as a new one: three rounds of the loops that take turns.
const MaxTurnGap = 15 * time.Second

// Turns staggers the tasks that any supervisor could do, so that normally only one does them. The zero value is the first
// supervisor's. It is not safe for concurrent use.
type Turns struct {
	// Rank is the number of live supervisors that come before this one.
	Rank int
	// due holds the pending task of each host.
	due map[string]pendingTask
}

// pendingTask is a task, with the times at which this supervisor first and last found it pending.
type pendingTask struct {
	task        any // a comparable value
	since, seen time.Time
}

// IsOurTurn reports whether this supervisor should do a task for a host now. The first supervisor does so immediately,
// and each other one if the task is still pending when its turn comes.
func (t *Turns) IsOurTurn(host string, task any, now time.Time) bool {
	d := t.due[host]
	if d.task != task || now.Sub(d.seen) > MaxTurnGap {
		d = pendingTask{task: task, since: now}
	}
	d.seen = now
	if t.due == nil {
		t.due = map[string]pendingTask{}
	}
	t.due[host] = d
	return now.Sub(d.since) >= t.Delay()
}

// Delay returns how much later than the first supervisor this one acts.
func (t *Turns) Delay() time.Duration { return time.Duration(t.Rank) * TurnDelay }

// Forget drops a host's pending task.
func (t *Turns) Forget(host string) { delete(t.due, host) }

// Reset drops all pending tasks.
func (t *Turns) Reset() { clear(t.due) }
