package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// turnDelay is how much longer each supervisor waits than the one before it to do a task that any of them could do. The
// first one may be cut off from Nova without knowing it.
const turnDelay = 30 * time.Second

// turns staggers the tasks that any supervisor could do, so that normally only one does them.
type turns struct {
	// rank is the number of live supervisors that come before this one.
	rank int
	// due holds the pending task of each host.
	due map[string]pendingTask
}

// pendingTask is a task, with the times at which this supervisor first and last found it pending.
type pendingTask struct {
	task        any // a comparable value
	since, seen time.Time
}

// isOurTurn reports whether this supervisor should do a task for a host now. The first supervisor does so immediately,
// and each other one if the task is still pending when its turn comes.
func (t *turns) isOurTurn(host string, task any, now time.Time) bool {
	d := t.due[host]
	if d.task != task || now.Sub(d.seen) > 3*watchInterval {
		d = pendingTask{task: task, since: now}
	}
	d.seen = now
	t.due[host] = d
	return now.Sub(d.since) >= time.Duration(t.rank)*turnDelay
}

// supervisorsBefore returns how many live supervisors come before owner's by name. One supervisor is enough to handle
// the unclaimed hosts.
func supervisorsBefore(owner string, view cluster.View) int {
	node, _ := record.OwnerNode(owner)
	before := 0
	for name, runs := range view.Supervisors {
		if runs && name < node && view.Nodes[name].Live() {
			before++
		}
	}
	return before
}

// First reports whether this supervisor has quorum and is the first of the live ones by name. One is enough to send
// notifications of what all of them observe.
func (s *Supervisor) First(ctx context.Context) (bool, error) {
	view, err := s.Members.View(ctx)
	return err == nil && view.Quorum && supervisorsBefore(s.Owner, view) == 0, err
}
