package nova

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"time"
)

// ActionLog is Nova's account of what was done to an instance (os-instance-actions).
type ActionLog struct {
	// Actions are newest first.
	Actions []Action
	// Events gives the events of an action, by its index in Actions.
	Events func(n int) ([]ActionEvent, error)
}

// Action is a request to do something to an instance.
type Action struct {
	// Request is the id under which Nova's log has the request.
	Request string
	// Name is what was requested, such as evacuate or stop.
	Name    string
	Started time.Time
	// ByNova is true if no user has asked for it. Nova's power sync stops instances so (seen on Nova 26.2).
	ByNova bool
}

// ActionEvent is a step of an action, which one of Nova's services has taken.
type ActionEvent struct {
	Name string
	// Host is where that service runs. Nova has told it since 2.62.
	Host string
	// Finished is zero while the event goes on.
	Started, Finished time.Time
	// Result is Success, Error, or empty while the event goes on.
	Result string
	// Details is the message of an error. Nova has told it since 2.84.
	Details string
}

// failed reports whether the event has ended without success.
func (e ActionEvent) failed() bool { return e.Result != "" && e.Result != "Success" }

// The events of an evacuation.
const (
	conducted = "rebuild_server"           // by the conductor (nova/conductor/manager.py, rebuild_instance)
	rebuilt   = "compute_rebuild_instance" // by the destination (nova/compute/manager.py, rebuild_instance)
)

// conductorGaveUp is the message of a conductor's error for which Nova gives no details.
const conductorGaveUp = "Nova's conductor gave it up"

// RebuildEvents is how far an evacuation has come, by the events of its action. Only these events show that no service works
// on the evacuation any more.
type RebuildEvents struct {
	// Sent is when the conductor sent the evacuation to a destination. It is zero before.
	Sent time.Time
	// Err says in Nova's words why the conductor gave up, for example because the scheduler did not answer for a
	// minute. The instance stays in rebuilding then, and the evacuation record stays accepted (seen on Nova 26.2).
	Err string
	// Started is when the destination began. It is zero before. On is that destination; it is empty below 2.62.
	Started time.Time
	Host    string
	// Ended is when the destination finished with success. It is zero before.
	Ended time.Time
	// Failed is true if the destination has failed. Failure says why, in Nova's words; it is empty below 2.84.
	Failed  bool
	Failure string
}

// RebuildEvents gives the course of the evacuation whose record has this time of creation. It is empty if Nova knows of no
// such evacuation.
func (a ActionLog) RebuildEvents(created time.Time) (RebuildEvents, error) {
	// The action begins a moment before the record is created. Both times are in whole seconds.
	n := slices.IndexFunc(a.Actions, func(one Action) bool {
		return one.Name == "evacuate" && !one.Started.After(created.Add(time.Second))
	})
	if n < 0 {
		return RebuildEvents{}, nil
	}
	events, err := a.Events(n)
	var c RebuildEvents
	for _, e := range events {
		switch {
		case e.Name == rebuilt:
			c.Started, c.Host = e.Started, e.Host
			c.Failed, c.Failure = c.Failed || e.failed(), cmp.Or(e.Details, c.Failure)
			if e.Result == "Success" {
				c.Ended = e.Finished
			}
		case e.Name == conducted && e.failed():
			c.Err = cmp.Or(e.Details, conductorGaveUp)
		case e.Name == conducted:
			c.Sent = e.Finished
		}
	}
	return c, err
}

// EvacuateAction is a request to evacuate an instance, and what became of it.
type EvacuateAction struct {
	// Request is the id under which Nova's log has the request.
	Request string
	// Started is when Nova accepted the request.
	Started time.Time
	// Dest is the destination. It is empty until the destination has begun, and if Nova does not tell it.
	Dest string
	// Finished is when the destination finished or failed, or when the conductor gave up. It is zero before.
	Finished time.Time
	// Failed is true if the evacuation has failed. Err says why, in Nova's words.
	Failed bool
	Err    string
}

// Evacuations gives the requests to evacuate the instance that Nova accepted at since or later, oldest first.
func (a ActionLog) Evacuations(since time.Time) ([]EvacuateAction, error) {
	var all []EvacuateAction
	for n, one := range slices.Backward(a.Actions) {
		if one.Name != "evacuate" || one.Started.Before(since) {
			continue
		}
		events, err := a.Events(n)
		if err != nil {
			return nil, err
		}
		evacuation := EvacuateAction{Request: one.Request, Started: one.Started}
		for _, e := range events {
			why := conductorGaveUp
			switch {
			case e.Name == rebuilt:
				evacuation.Dest, why = e.Host, "the destination failed, and Nova does not say why"
			case e.Name != conducted || !e.failed():
				continue
			}
			if evacuation.Finished = e.Finished; e.failed() {
				evacuation.Failed, evacuation.Err = true, cmp.Or(e.Details, why)
			}
		}
		all = append(all, evacuation)
	}
	return all, nil
}

// toHost names the actions that make, start or stop a guest on the instance's host, or on its host before a resize.
// nova-api sends them there as messages.
var toHost = []string{
	"start", "stop", "reboot", "rebuild", "pause", "unpause", "suspend", "resume", "rescue", "unrescue", "shelve",
	"revertResize",
}

// PendingActions names the actions that may still wait as messages in a host's queue, newest first. No nova-compute has begun
// them, and the host's nova-compute has begun no later action: it reads its messages in order. When the host is back,
// such a message stops the instance on its new host, or starts a second guest of it (nova/compute/manager.py,
// stop_instance and start_instance).
func (a ActionLog) PendingActions(host string) ([]string, error) {
	var unread []string
	for n, one := range a.Actions {
		events, err := a.Events(n)
		if err != nil {
			return nil, err
		}
		taken := slices.IndexFunc(events, func(e ActionEvent) bool { return strings.HasPrefix(e.Name, "compute_") })
		switch {
		case taken < 0 && slices.Contains(toHost, one.Name):
			unread = append(unread, one.Name)
		case taken >= 0 && events[taken].Host == host:
			return unread, nil
		}
	}
	return unread, nil
}

// action is an action in Nova's JSON. It has events only in the answer to a request for this one action.
type action struct {
	Name    string    `json:"action"`
	Request string    `json:"request_id"`
	Start   timestamp `json:"start_time"`
	User    shown     `json:"user_id"`
	Events  []struct {
		Name    string    `json:"event"`
		Host    string    `json:"host"`
		Start   timestamp `json:"start_time"`
		Finish  timestamp `json:"finish_time"`
		Result  string    `json:"result"`
		Details string    `json:"details"`
	} `json:"events"`
}

func (a action) id() string {
	if a.Name == "" {
		return ""
	}
	return a.Request + " " + a.Name
}

// account asks for the actions of an instance. Each call of Account.Events costs one more request.
func (c *Client) account(ctx context.Context, id string) (ActionLog, error) {
	path := serverPath(id, "/os-instance-actions")
	all, err := list[action](ctx, c, request{op: "list actions of instance " + id, path: path}, "instanceActions")
	if err != nil {
		return ActionLog{}, err
	}
	var actions []Action
	for _, a := range all {
		byNova := a.User.there && a.User.text == ""
		actions = append(actions, Action{Request: a.Request, Name: a.Name, Started: a.Start.Time, ByNova: byNova})
	}
	slices.SortStableFunc(actions, func(a, b Action) int { return b.Started.Compare(a.Started) })
	return ActionLog{actions, func(n int) ([]ActionEvent, error) {
		one, err := get[action](ctx, c, request{
			op:   "read the events of an action of instance " + id,
			path: path + "/" + url.PathEscape(actions[n].Request),
		}, "instanceAction")
		var events []ActionEvent
		for _, e := range one.Events {
			events = append(events, ActionEvent{e.Name, e.Host, e.Start.Time, e.Finish.Time, e.Result, e.Details})
		}
		return events, err
	}}, nil
}

// Actions lists what was requested for an instance, newest first.
func (c *Client) Actions(ctx context.Context, id string) ([]Action, error) {
	account, err := c.account(ctx, id)
	return account.Actions, err
}

// RebuildEvents gives the course of the instance's evacuation whose record has this time of creation.
func (c *Client) RebuildEvents(ctx context.Context, id string, created time.Time) (RebuildEvents, error) {
	account, err := c.account(ctx, id)
	if err != nil {
		return RebuildEvents{}, err
	}
	return account.RebuildEvents(created)
}

// EvacuateActions gives the requests to evacuate an instance that Nova accepted at since or later, oldest first. It
// costs one request, and one more for each of them.
func (c *Client) EvacuateActions(ctx context.Context, id string, since time.Time) ([]EvacuateAction, error) {
	account, err := c.account(ctx, id)
	if err != nil {
		return nil, err
	}
	return account.Evacuations(since)
}

// PendingActions names the actions of an instance that may still wait as messages in a host's queue, newest first. It costs one
// request, and one more for each action since the last one that the host has begun.
func (c *Client) PendingActions(ctx context.Context, id, host string) ([]string, error) {
	account, err := c.account(ctx, id)
	if err != nil {
		return nil, err
	}
	return account.PendingActions(host)
}
