package novasim

import (
	"maps"
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/openstack/nova"
)

// ByOtherUser begins the ID of each request that the API shows as another user's than that of its clients.
const ByOtherUser = "req-other-"

// Action is a row of an instance's os-instance-actions.
type Action struct {
	nova.Action
	Updated time.Time
	// Events are newest first (nova/db/main/api.py, action_events_get).
	Events []nova.ActionEvent
	// Tracebacks has those of the events that have failed, by their names.
	Tracebacks map[string]string
}

// action is an action whose events still change.
type action struct {
	Action
	events []*nova.ActionEvent
	// fault is the last failure of a rebuild, as the instance's fault shows it.
	fault fault
	// lostAt is the step whose write was lost, if that has failed the rebuild.
	lostAt Step
}

// seconds cuts off the fraction of the second, which Nova's database does not keep.
func seconds(t time.Time) time.Time { return t.Truncate(time.Second) }

func (c *Cloud) act(i *instance, request, name string) *action {
	now := seconds(c.now)
	a := &action{Action: Action{Action: nova.Action{Request: request, Name: name, Started: now}, Updated: now}}
	i.actions = append(i.actions, a)
	return a
}

func (c *Cloud) begin(a *action, name, host string) *nova.ActionEvent {
	e := &nova.ActionEvent{Name: name, Host: host, Started: seconds(c.now)}
	a.events = append(a.events, e)
	return e
}

// finish writes the result of a step; an empty failure is success. Nova writes it into the action's first event of that
// name, so a repeated step's own event never ends. A success leaves the details of an earlier failure
// (nova/db/main/api.py, action_event_finish).
func (c *Cloud) finish(a *action, step *nova.ActionEvent, failure string) {
	at := slices.IndexFunc(a.events, func(e *nova.ActionEvent) bool { return e.Name == step.Name })
	if at < 0 { // the database was restored from a backup that is older than the step
		return
	}
	e := a.events[at]
	a.Updated = seconds(c.now)
	e.Finished, e.Result = a.Updated, "Success"
	if failure != "" {
		e.Result, a.Failed = "Error", true
		c.raise(a, step, e, failure)
	}
}

// Actions gives the actions of an instance, newest first. If deleted is true, it also finds an instance that was
// deleted, as Nova does since 2.21.
func (c *Cloud) Actions(id string, deleted bool) ([]Action, error) {
	defer c.look()()
	i := c.byID[id]
	if i == nil || i.deleted && !deleted {
		return nil, notFound(id)
	}
	var actions []Action
	for _, a := range slices.Backward(i.actions) {
		one := a.Action
		one.Events = each(a.events, func(e *nova.ActionEvent) nova.ActionEvent { return *e })
		slices.Reverse(one.Events)
		one.Tracebacks = maps.Clone(a.Tracebacks)
		actions = append(actions, one)
	}
	return actions, nil
}
