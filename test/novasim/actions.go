package novasim

import (
	"slices"
	"time"

	"github.com/nova-evac/nova-evac/pkg/nova"
)

// Action is a row of an instance's os-instance-actions.
type Action struct {
	nova.Action
	Updated time.Time
	// Failed is true if any of its events has failed.
	Failed bool
	// Events are in the order of their start.
	Events []nova.ActionEvent
}

// action is an action whose events still change.
type action struct {
	Action
	events []*nova.ActionEvent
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

// finish ends an event; an empty failure is success.
func (c *Cloud) finish(a *action, e *nova.ActionEvent, failure string) {
	a.Updated = seconds(c.now)
	e.Finished, e.Result = a.Updated, "Success"
	if failure != "" {
		e.Result, e.Details, a.Failed = "Error", failure, true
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
		actions = append(actions, one)
	}
	return actions, nil
}
