package supervisor

import (
	"context"
	"time"

	"github.com/nova-evac/nova-evac/pkg/cluster"
	"github.com/nova-evac/nova-evac/pkg/record"
)

// turnDelay is how much later each next supervisor does what the first one could have done. The first one may be cut off
// from Nova, and not know.
const turnDelay = 30 * time.Second

// turns decides which of several supervisors does what each of them could do.
type turns struct {
	// before is how many live supervisors come before this one.
	before int
	// due has, by host, what there is to do.
	due map[string]due
}

// due is a task, and when this supervisor first and last saw that it is to be done.
type due struct {
	task        any // a comparable value
	since, seen time.Time
}

// mine reports whether this supervisor does a task for a host now. The first supervisor does so at once, and each other
// one if the task is still to be done when its turn comes.
func (t *turns) mine(host string, task any, now time.Time) bool {
	d := t.due[host]
	if d.task != task || now.Sub(d.seen) > 3*watchInterval {
		d = due{task: task, since: now}
	}
	d.seen = now
	t.due[host] = d
	return now.Sub(d.since) >= time.Duration(t.before)*turnDelay
}

// supervisorsBefore returns how many live supervisors come before owner's by name. One supervisor is enough to look
// after the hosts on which nobody works.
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

// First reports whether this supervisor is the first of the live ones, by name. One is enough to tell what all of them
// see.
func (s *Supervisor) First(ctx context.Context) (bool, error) {
	view, err := s.Members.View(ctx)
	return err == nil && view.Quorum && supervisorsBefore(s.Owner, view) == 0, err
}
